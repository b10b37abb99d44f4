package acceptance

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/session"
	"kvsh/format"
	"kvsh/repl"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// promptSession is a session as at the prompt of the shell.
func promptSession(t *testing.T) (s *session.Session, out, errs *bytes.Buffer) {
	t.Helper()
	s, out, errs = testSession(t)
	s.Origin = session.FromShell
	return s, out, errs
}

// prompted runs a line as the shell does and returns what it wrote.
func prompted(t *testing.T, s *session.Session, out, errs *bytes.Buffer, line string) (data, remarks string) {
	t.Helper()
	out.Reset()
	errs.Reset()
	loop := shellLoop(t.Context(), s, repl.NewPlainEditor(strings.NewReader(line+"\n"), io.Discard))
	loop.Leave = nil
	if err := loop.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Data.Flush(); err != nil {
		t.Fatal(err)
	}
	return out.String(), errs.String()
}

func TestDotCommands(t *testing.T) {
	s, out, errs := promptSession(t)
	t.Chdir(t.TempDir())
	if err := os.WriteFile("lines", []byte("set a 1\n.set mode csv\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ line, out, errs string }{
		{".set mode", "auto\n", ""},
		{".read lines; .set mode; .set mode auto; get a", "csv\n1\n", ""},
		{".set mode loud", "", "kvsh: .set mode: unknown mode \"loud\"\nhint: modes are " + strings.Join(format.ModeNames(), " ") + "\n"},
		{"memo date", "", "kvsh: memo: unexpected argument \"date\"\nhint: put -- before the program:\n      memo -- date\n"},
		{".set bogus", "", "kvsh: .set: unknown setting \"bogus\"\nhint: \".set\" lists them\n"},
		{".mode", "auto\n", ""},
		{".pager", "", "kvsh: unknown command \".pager\"\nhint: did you mean \".set pager\"?\n"},
		{".dump", "", "kvsh: unknown command \".dump\"\nhint: did you mean:\n      export\n"},
		{".import a.csv people", "", "kvsh: unknown command \".import\"\nhint: did you mean \"import\"?\n"},
		{".log", "", "kvsh: unknown command \".log\"\nhint: did you mean \"log\"?\n"},
		{".open", "", "kvsh: .open: DB is missing\nhint: usage: .open DB\n"},
		{".quit now", "", "kvsh: .quit: unexpected argument \"now\"\nhint: usage: .quit\n"},
		{".set cf drafts; set a 2; .set cf; .set cf ''; get a", "drafts\n1\n", ""},
		{".set prompt '(%d) '; .set prompt; .set prompt '%d> '", "(%d) \n", ""},
		{"list --limit 1 | tr a-z A-Z", "A\n", ""},
		{"get text > f; get text >> f; import --format raw f; count", "7\n", ""},
		{"get text > f.age", "", "kvsh: \"f.age\" would not be encrypted, despite its extension\n"},
		{"get text | true\nget text", "abc\n", ""},
		{"get text > none/f; get text", "", "kvsh: open none/f: no such file or directory\nnot run: get text\n"},
	} {
		got, remarks := prompted(t, s, out, errs, c.line)
		if strings.Contains(c.line, "> f;") {
			b, err := os.ReadFile("f")
			if string(b) != "abcabc" {
				t.Errorf("%s writes %q, %v, want abcabc", c.line, b, err)
			}
			continue
		}
		if got != c.out || remarks != c.errs {
			t.Errorf("%s printed %q and said %q, want %q and %q", c.line, got, remarks, c.out, c.errs)
		}
	}
	for line, want := range map[string][]string{
		".set mode js":   {"jsonl", "json"},
		".set timer ":    {"on", "off"},
		".set pager o":   {"off"},
		".set mode csv ": nil,
		".bogus ":        nil,
	} {
		if got := candidates(t, s, line); !slices.Equal(got, want) {
			t.Errorf("completions of %q = %q, want %q", line, got, want)
		}
	}
}

func TestOpen(t *testing.T) {
	s, out, errs := promptSession(t)
	dir := t.TempDir()
	one, file := filepath.Join(dir, "one.kv"), filepath.Join(dir, "file.kv")
	if err := os.WriteFile(file, []byte("no database"), 0o600); err != nil {
		t.Fatal(err)
	}
	prompted(t, s, out, errs, ".set cf drafts")
	if _, said := prompted(t, s, out, errs, ".open "+one); said != one+" does not exist yet; the first write creates it\n" {
		t.Errorf(".open of a new database says %q", said)
	}
	if _, err := os.Stat(one); err == nil {
		t.Error(".open made a database, want none before the first write")
	}
	if got, said := prompted(t, s, out, errs, "set a 1; get a"); got != "1\n" || shellLoop(t.Context(), s, nil).Prompt() != "one.kv> " {
		t.Errorf("after .open: %q, %q, prompt %q", got, said, shellLoop(t.Context(), s, nil).Prompt())
	}
	for line, want := range map[string]string{
		".open " + file:                 "file.kv",
		"begin; .open " + dir + "/x.kv": "a transaction is open",
		".open ''":                      "not a path",
		"get a > " + one + "/MANIFEST":  "is inside the database directory",
	} {
		if _, said := prompted(t, s, out, errs, line); !strings.Contains(said, want) {
			t.Errorf("%s says %q, want %q", line, said, want)
		}
		if got, _ := prompted(t, s, out, errs, "get a"); got != "1\n" {
			t.Errorf("get after %s = %q, want the database before", line, got)
		}
		prompted(t, s, out, errs, "rollback")
	}
	damaged := filepath.Join(dir, "damaged.kv")
	invoke(t, "set a 1; set b 2; set c 3", "-d", damaged)
	segment := filepath.Join(damaged, "log", "00000000000000000001")
	b, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	b[80] ^= 1
	if err := os.WriteFile(segment, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, said := prompted(t, s, out, errs, ".open "+damaged); !strings.Contains(said, "opened read-only") || shellLoop(t.Context(), s, nil).Prompt() != "damaged.kv[ro]> " {
		t.Errorf(".open of a damaged database says %q, prompt %q, want that it is read-only", said, shellLoop(t.Context(), s, nil).Prompt())
	}
	if got, said := prompted(t, s, out, errs, ".open "+one+"; set a 2; get a"); got != "2\n" {
		t.Errorf("after a damaged database: %q, %q, want that it writes again", got, said)
	}
}

// The mark of an error stands below a word of its line, or there is none.
func TestMarkIsBelowAWord(t *testing.T) {
	random := search.Rand(t)
	s, out, errs := promptSession(t)
	words := []string{
		"get", "set", "list", "bogus", "--bad", "-Z", "--limit", "x", "--limit=x", "''", "'two words'", "世界", "\"\\xff\"", "--ttl", "soon", "-1",
		"log", "show", "snapshot", "s", ".set", "mode", "loud", "incr", "text", "--mode", "-m", "--json", "help", "ttl", ".bogus", "--",
	}
	marks := 0
	for range testenv.SizeFor(t, 150, 600) {
		line := strings.Repeat(" ", random.IntN(3)) + "  "
		for range 1 + random.IntN(4) {
			line += words[random.IntN(len(words))] + strings.Repeat(" ", 1+random.IntN(2))
		}
		line = "count;" + strings.TrimRight(line, " ") // a single command gets no mark
		_, said := prompted(t, s, out, errs, line)
		lines := strings.Split(said, "\n")
		for i, mark := range lines {
			if i == 0 || strings.TrimLeft(mark, " ") != "^" {
				continue
			}
			marks++
			above := []rune(lines[i-1])
			column, at := len(mark)-1, 0
			for at < len(above) && column > 0 {
				column--
				if above[at] >= 0x1100 {
					column--
				}
				at++
			}
			if column != 0 || at >= len(above) || above[at] == ' ' || strings.TrimSpace(lines[i-1]) != strings.TrimSpace(line) {
				t.Errorf("the mark of %q is not below a word:\n%s", line, said)
			}
		}
		prompted(t, s, out, errs, ".set mode auto")
	}
	if marks < 60 {
		t.Errorf("%d marks, want more", marks)
	}
	for line, want := range map[string]string{
		"bogus a":                     "  bogus a\n  ^\n",
		"list --limit x":              "  list --limit x\n               ^\n",
		"list --limit=x":              "  list --limit=x\n               ^\n",
		"get --bad a":                 "  get --bad a\n      ^\n",
		"list -lZ":                    "  list -lZ\n       ^\n",
		"incr text":                   "  incr text\n       ^\n",
		"get none; shell a":           "  get none; shell a\n                  ^\n",
		"incr visits x":               "  incr visits x\n              ^\n",
		"get none":                    "",
		"shell x x":                   "",
		"set --ttl soon k v":          "  set --ttl soon k v\n            ^\n",
		"list -m loud":                "  list -m loud\n          ^\n",
		"ttl text soon":               "  ttl text soon\n           ^\n",
		"--cf a/b count":              "  --cf a/b count\n       ^\n",
		"commit":                      "",
		"list '[a'":                   "  list '[a'\n       ^\n",
		fmt.Sprintf("get %s", "a' b"): "  get a' b\n       ^\n",
	} {
		_, said := prompted(t, s, out, errs, "count; "+line)
		_, shown, _ := strings.Cut(said, "\n")
		if want != "" {
			want = "  count; " + strings.Replace(want[2:], "\n", "\n       ", 1)
		}
		shown, _, _ = strings.Cut(shown, "hint:")
		if (strings.HasSuffix(want, "^\n") && !strings.HasSuffix(shown, want)) || (want == "" && strings.Contains(shown, "^")) {
			t.Errorf("%s is shown as\n%swant\n%s", line, said, want)
		}
	}
}

// A file of .read that ends with an error leaves the transaction of the shell
// open.
func TestReadInTransaction(t *testing.T) {
	s, out, errs := promptSession(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("set a 1\nbogus\nset a 2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, said := prompted(t, s, out, errs, "begin; .read "+file)
	if want := "kvsh: " + file + ":2:1: unknown command \"bogus\"\nhint: \"help\" lists the commands\n"; said != want {
		t.Errorf(".read says %q, want %q", said, want)
	}
	if got, said := prompted(t, s, out, errs, "commit; get a"); got != "1\n" {
		t.Errorf("what was read before the error is %q, %q, want 1", got, said)
	}
}
