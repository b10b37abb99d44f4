package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/format"
	"kvsh/scripts/testenv"
)

func TestIgnoreMissingSkipsSimilarKeys(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	kvshOutput(t, db, "-q", "mset", "two words", "1", "two", "2")
	out, errs := atTerminal(t, 80, nil, db, "del", "--ignore-missing", "two", "words")
	if out != "1\n" || strings.Contains(errs, "did you mean") {
		t.Errorf("del --ignore-missing = %q, %q, want 1 and no hint", out, errs)
	}
}

func TestOnelineFitsTheScreen(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	kvshOutput(t, db, "-q", "set", "a\nb"+strings.Repeat("鍵", 80), "plum")
	kvshOutput(t, db, "-q", "set", "-M", "\x1b[2J"+strings.Repeat("長い", 40), "k", "plum")
	for _, width := range []int{20, 79, 80} {
		out, _ := atTerminal(t, width, nil, db, "--no-color", "log", "--oneline")
		if strings.Count(out, "…\n") != 2 || strings.Contains(out, "\x1b") {
			t.Errorf("log --oneline in %d columns = %q, want two cut lines without escapes", width, out)
		}
		for line := range strings.SplitSeq(out, "\n") {
			if format.Width(line) > width {
				t.Errorf("%q is wider than %d columns", line, width)
			}
		}
	}
}

func TestOnelineShortensALongAuthor(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	atTerminal(t, 80, map[string]string{"KVSH_AUTHOR": "jo@" + strings.Repeat("host.", 10)}, db, "set", "-M", "new prices", "k", "v")
	if out, _ := atTerminal(t, 80, nil, db, "log", "--oneline"); !strings.Contains(out, "new prices") {
		t.Errorf("log --oneline = %q, want the message", out)
	}
}

func TestFieldsShowTheKeyOnce(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	kvshOutput(t, db, "-q", "set", "pet:1", `{"name":"Rex"}`)
	for _, c := range []struct {
		mode               string
		onTerminal, inPipe int
	}{{"auto", 1, 2}, {"table", 1, 2}, {"json", 1, 1}, {"jsonl", 1, 1}, {"csv", 2, 2}, {"markdown", 2, 2}} {
		for _, fields := range []string{"key,name", "key", "*,key", "key --sort name"} {
			args := append([]string{db, "list", "-m", c.mode, "--fields"}, strings.Fields(fields)...)
			if out, _ := atTerminal(t, 80, nil, args...); strings.Count(out, "pet:1") != c.onTerminal {
				t.Errorf("%q on a terminal = %q, want the key %d times", args, out, c.onTerminal)
			}
			if _, out, _ := invoke(t, "", args...); strings.Count(out, "pet:1") != c.inPipe {
				t.Errorf("%q in a pipe = %q, want the key %d times", args, out, c.inPipe)
			}
		}
	}
}

func TestTabCompletesRedirectedFile(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "reports"), 0o700); err != nil {
		t.Fatal(err)
	}
	term := shellIn(t, dir, "t.kv")
	for _, start := range []string{"list > ", "list >>"} {
		term.Type("\x15" + start + "rep\t")
		term.WaitText(start + "reports/")
	}
}

func TestNamedColumnsScrollIfLessQuitsAtEnd(t *testing.T) {
	testenv.NeedFull(t, "less")
	dir := t.TempDir()
	wide := `{"a":"TEXT","b":"TEXT","c":"TEXT","d":"TEXT","e":"TEXT","f":"the last"}`
	kvshOutput(t, filepath.Join(dir, "t.kv"), "-q", "set", "wide", strings.ReplaceAll(wide, "TEXT", "twenty letters of it"))
	term := shellIn(t, dir, "t.kv", "PAGER=", "LESS=-E", "LESSHISTFILE=-")
	term.Finish("list --fields a,b,c,d,e,f\r")
	term.WaitText("(END)")
	term.TypeNow("\x1b)\x1b)") // less scrolls right
	term.WaitText("the last")
	term.TypeNow("q")
	term.WaitLine("t.kv> |")
}
