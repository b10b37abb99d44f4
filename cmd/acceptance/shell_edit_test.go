package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEditIndentsWideJSON(t *testing.T) {
	pad := strings.Repeat("x", 80)
	wide := `{"pad":"` + pad + `","z":1.50,"id":12345678901234567890,"s":"a\/b\u00e9 <&>","z":-0,"e":{},"w":"OLD"}`
	indented := "{\n" + `  "pad": "` + pad + `",
  "z": 1.50,
  "id": 12345678901234567890,
  "s": "a\/b\u00e9 <&>",
  "z": -0,
  "e": {},
  "w": "OLD"` + "\n}\n"
	spaced := strings.ReplaceAll(wide, ",", ", ")
	const rename = `sed s/OLD/NEW/ seen >"$1"`
	const narrow, addComma = `{"n":1}`, `printf '{"n":1,}' >"$1"`
	renamed := strings.NewReplacer("OLD", "NEW").Replace

	for name, c := range map[string]struct {
		old, line, editor  string
		seen, stored, kept string // the text that the editor gets, the value afterwards, and the file that kvsh names
		says               string
	}{
		"wide":          {old: wide, editor: rename, seen: indented, stored: renamed(wide), says: "OK rev 2"},
		"final newline": {old: wide + "\n", editor: rename, seen: indented, stored: renamed(wide) + "\n", says: "OK rev 2"},
		"narrow":        {old: `{"w":"OLD"}`, editor: `echo '{ }' >"$1"`, seen: `{"w":"OLD"}`, stored: "{ }", says: "OK rev 2"},
		"not compact":   {old: spaced, editor: rename, seen: spaced, stored: renamed(spaced), says: "OK rev 2"},
		"script":        {old: wide, line: ".read script", editor: rename, seen: wide, stored: renamed(wide), says: "OK rev 2"},
		"command line":  {old: wide, line: "!kvsh edit r", editor: rename, seen: wide, stored: renamed(wide), says: "OK rev 2"},
		"only spaces":   {old: wide, editor: `echo >>"$1"`, seen: indented, stored: wide, says: "unchanged"},
		"editor fails":  {old: wide, editor: "exit 1", seen: indented, stored: wide, says: "nothing was written"},
		"stray comma": {
			old: wide, editor: `sed 's/"OLD"/&,/' seen >"$1"`, seen: indented, stored: wide,
			kept: strings.Replace(indented, `"OLD"`, `"OLD",`, 1), says: "no longer JSON, so nothing was written: line 9:",
		},
		"narrow with a stray comma": {
			old: narrow, editor: addComma, seen: narrow, stored: narrow, kept: `{"n":1,}`, says: "nothing was written: line 1:",
		},
		"indented with a stray comma": {
			old: indented, editor: addComma, seen: indented, stored: indented, kept: `{"n":1,}`, says: "nothing was written",
		},
		"forced comma":    {old: narrow, line: "edit -f r", editor: addComma, seen: narrow, stored: `{"n":1,}`, says: "OK rev 2"},
		"comma in script": {old: narrow, line: ".read script", editor: addComma, seen: narrow, stored: narrow, kept: `{"n":1,}`, says: "line 1:"},
		"comma in array":  {old: "[1]", editor: `printf '[1,]' >"$1"`, seen: "[1]", stored: "[1]", kept: "[1,]", says: "line 1:"},
		"plain text":      {old: narrow, editor: `echo '{{name}}' >"$1"`, seen: narrow, stored: "{{name}}", says: "OK rev 2"},
		"JSON lines":      {old: narrow, editor: `printf '\n{}' >>"$1"`, seen: narrow, stored: narrow + "\n{}", says: "OK rev 2"},
		"not UTF-8": {
			old: wide, editor: `printf '["\351"]' >"$1"`, seen: indented, stored: wide, kept: "[\"\xe9\"]", says: "invalid UTF-8",
		},
		"conflict": {
			old: wide, editor: "kvsh -q set r theirs; " + rename, seen: indented, stored: "theirs",
			kept: renamed(wide), says: "changed by another process",
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, temporary := t.TempDir(), t.TempDir()
			db := filepath.Join(dir, "t.kv")
			invoke(t, c.old, db, "set", "-i", "r")
			for file, text := range map[string]string{"script": "edit r", "editor": `cp "$1" seen; ` + c.editor} {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			term := shellIn(t, dir, "t.kv", "EDITOR=sh editor", "TMPDIR="+temporary)
			if c.line == "" {
				c.line = "edit r"
			}
			_, said := answer(term, c.line)
			if !strings.Contains(strings.ReplaceAll(said, "\n", " "), c.says) {
				t.Errorf("edit prints\n%s\nwant %q", said, c.says)
			}
			if seen, _ := os.ReadFile(filepath.Join(dir, "seen")); string(seen) != c.seen {
				t.Errorf("the editor gets %q, want %q", seen, c.seen)
			}
			if _, stored, _ := invoke(t, "", db, "get", "r"); stored != c.stored {
				t.Errorf("the value is %q, want %q", stored, c.stored)
			}
			var kept []byte
			if files, _ := filepath.Glob(filepath.Join(temporary, "*", "*")); len(files) > 0 {
				kept, _ = os.ReadFile(files[0])
				term.WaitOutput(files[0])
			}
			if string(kept) != c.kept {
				t.Errorf("the kept text is %q, want %q", kept, c.kept)
			}
		})
	}
}

// At the prompt, a name that ends in a star selects keys, unless it is the name of a key.
func TestEditTakesGlobOnlyAtPrompt(t *testing.T) {
	const others = "lit*\told\nlit:1\told\n"
	const unchanged = "acl:a\told\nacl:b\told\n" + others
	for line, want := range map[string]string{
		"edit acl:*":              "acl:a\tnew\nacl:b\tnew\n" + others,
		"edit lit*":               strings.Replace(unchanged, "lit*\told", "lit*\tnew", 1),
		"edit none:*":             unchanged,
		"edit acl:* --suffix a":   unchanged,
		"edit acl:* lit:*":        unchanged,
		"edit acl:?":              "acl:?\tfresh\n" + unchanged,
		"edit acl:* -- echo text": "acl:*\ttext\n" + unchanged,
		".read script":            "acl:*\tfresh\n" + unchanged,
		"!kvsh edit 'acl:*'":      "acl:*\tfresh\n" + unchanged,
	} {
		t.Run(line, func(t *testing.T) {
			dir := t.TempDir()
			db := filepath.Join(dir, "t.kv")
			kvshOutput(t, db, "-q", "mset", "acl:a", "old", "acl:b", "old", "lit*", "old", "lit:1", "old")
			const editor = `text=$(sed s/old/new/ "$1"); printf %s "${text:-fresh}" >"$1"`
			for file, text := range map[string]string{"script": "edit acl:*", "editor": editor} {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			_, said := answer(shellIn(t, dir, "t.kv", "EDITOR=sh editor"), line)
			if _, got, _ := invoke(t, "", db, "list", "-v"); got != want {
				t.Errorf("the database has %q, want %q; edit prints\n%s", got, want, said)
			}
		})
	}
}
