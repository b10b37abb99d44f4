package acceptance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/repl/screentest"
)

// answer runs a line on a cleared screen. It returns the screen, and the rows between the line and the next prompt.
func answer(term *screentest.Terminal, line string) (s screentest.Screen, said string) {
	term.Finish("\x0c" + line + "\r")
	s = term.Wait("the next prompt", func(s screentest.Screen) bool {
		return s.Row > 0 && strings.HasPrefix(s.Line(), "t.kv") && strings.HasSuffix(s.Line(), ">")
	})
	first := 1
	for typed := screentest.Width(s.Line() + " " + line); typed >= 80; typed -= 80 {
		first++
	}
	return s, strings.Join(s.Rows[min(first, s.Row):s.Row], "\n")
}

// wantAnswer checks all that a line prints.
func wantAnswer(t *testing.T, term *screentest.Terminal, line, want string) {
	t.Helper()
	if _, got := answer(term, line); got != want {
		t.Errorf("%s prints\n%s\nwant\n%s", line, got, want)
	}
}

// styledRow returns a row in which each change of style is marked, as in <1>bold<> plain.
func styledRow(s screentest.Screen, row int) string {
	var b strings.Builder
	style := ""
	for _, cell := range s.Cells[row] {
		if cell.Style != style {
			style = cell.Style
			b.WriteString("<" + style + ">")
		}
		b.WriteString(cell.Text)
	}
	return strings.TrimRight(b.String(), " ")
}

// fill runs a script on the database t.kv in a new directory, and returns that directory.
func fill(t *testing.T, script string) string {
	t.Helper()
	dir := t.TempDir()
	if code, _, errs := invoke(t, script, "-d", filepath.Join(dir, "t.kv")); code != 0 {
		t.Fatalf("the script ends with %d: %s", code, errs)
	}
	return dir
}

func TestEnterAcceptsSelectedCandidate(t *testing.T) {
	term := shellIn(t, fill(t, "mset hero:14 a hero:141 b hero:142 c"), "t.kv")
	term.Type("del hero:14\t")
	term.WaitText("3 matches")
	term.Type("\t\t\rnext")
	s := term.Wait("the next word", func(s screentest.Screen) bool { return strings.HasSuffix(s.Line(), "next") })
	if s.Line() != "t.kv> del hero:141 next" || strings.Contains(s.String(), "matches") {
		t.Fatalf("Enter has not just accepted the candidate and closed the menu:\n%s", s)
	}
	term.Type("\x15")
	wantAnswer(t, term, "count", "3")

	term.Type("get hero:14\t")
	term.WaitText("3 matches")
	do(t, term, "", "a") // Nothing is selected, so Enter runs the line.
}

func TestPromptColors(t *testing.T) {
	var columns []string
	for i := range 20 {
		columns = append(columns, fmt.Sprintf(`"column%d":%d`, i, i))
	}
	dir := fill(t, `mset a 'key not found' u:1 {"city":"Oslo"} w {`+strings.Join(columns, ",")+"}")
	if err := os.WriteFile(filepath.Join(dir, "script"), []byte("get b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	term := shellIn(t, dir, "t.kv", "NO_COLOR=")
	for _, c := range []struct{ line, row string }{
		{"get a", "<1>t.kv>"},
		{"get a", "key not found"},
		{"get b", `<31>kvsh: get "b": key not found`},
		{"get b --no-color", `kvsh: get "b": key not found`},
		{`get "\q"`, `<31>kvsh: `}, // The flag has not outlasted its line.
		{"lst --no-color", `hint: did you mean`},
		{"lst", `<1>hint:<> did you mean`},
		{".read script", `kvsh: script:1`},
		{"count -w ctiy=Oslo", `<31>kvsh: count: no value has the field "ctiy"`},
		{"count -w ctiy=Oslo --no-color", `kvsh: count: no value has the field "ctiy"`},
		{"count -w city=Oslo,Rome", `<1>hint:<> `},
		{"list -v w", "1 row, 9 of 21 columns"},
		{"set a 1", "OK rev 2"},
		{"begin; set a 2", "queued"},
	} {
		s, _ := answer(term, c.line)
		var rows []string
		for row := 1; row <= s.Row; row++ {
			rows = append(rows, styledRow(s, row))
		}
		if !slices.ContainsFunc(rows, func(row string) bool { return strings.HasPrefix(row, c.row) }) {
			t.Errorf("%s prints %q, want a row that begins with %q", c.line, rows, c.row)
		}
	}
	term.Finish("\x0cexit\r")
	s := term.WaitText("[y/N]")
	if question := styledRow(s, s.Row); strings.Contains(question, "<") {
		t.Errorf("the question is %q, want it plain", question)
	}

	term = shellIn(t, dir, "t.kv") // with NO_COLOR
	s, _ = answer(term, "lst")
	for row := range s.Row + 1 {
		if got := styledRow(s, row); got != s.Rows[row] {
			t.Errorf("with NO_COLOR, a row is %q", got)
		}
	}
}

func TestCommandLineHasPlainMessages(t *testing.T) {
	p := shellProcess(t, "NO_COLOR=")
	p.Args = append(p.Args, "lst")
	term := screentest.Start(t, 80, 24, p)
	term.WaitText("hint: did you mean")
	if out := term.Output(); strings.Contains(out, "\x1b") {
		t.Errorf("kvsh lst prints %q, want no color", out)
	}
}

func TestListAddsName(t *testing.T) {
	long := strings.Repeat("x", 70)
	term := shellIn(t, fill(t, `mset u:1 {"password":"tulip","title":"Dr","Name":"Ada","n":2} u:2 {"password":"daisy","n":1}
		mset f:1 {"title":"Up","n":3} w:1 {"name":"Somebody","plot":"`+long+`"} w:2 {"name":"`+long+`y","number":1}`), "t.kv")
	for line, want := range map[string]string{
		"list u:* -w n>0":             "key  n  Name\nu:1  2  Ada\nu:2  1\n2 rows",
		"list u:* --sort -n -n 1":     "key  n  Name\nu:1  2  Ada\n1 row",
		"list u:* --sort n":           "key  n\nu:2  1\nu:1  2\n2 rows", // The first row has no name.
		"list f:* -w n=3":             "key  n  title\nf:1  3  Up\n1 row",
		"list u:* -w Name=Ada":        "key  Name\nu:1  Ada\n1 row",
		"list u:* -w .Name=Ada":       "key  .Name\nu:1  Ada\n1 row",
		"list u:* -w n=2 --fields n":  "key  n\nu:1  2\n1 row",
		"list u:* -w n=2 -m csv":      "key\nu:1",
		"list u:* -w n=2 | cat":       "u:1",
		"list w:* -w 'plot like x%'":  "key  plot\nw:1  " + long + "\n1 row",
		"list w:* -w number=1":        "key  number  name\nw:2       1  " + long[:66] + "…\n1 row",
		"!kvsh list 'f:*' --sort n":   "key  n\nf:1  3\n1 row",
		"list u:* -w n=2 -m vertical": "key  u:1\n1 row",
	} {
		wantAnswer(t, term, line, want)
	}
}

// Rows are laid out 200 at a time. Whether the name comes or stays away, the header is not repeated.
func TestNameColumnIsDecidedOnce(t *testing.T) {
	for _, c := range []struct{ early, late int }{{5, 62}, {62, 5}} {
		var script strings.Builder
		for i := range 450 {
			width := c.early
			if i >= 250 {
				width = c.late
			}
			fmt.Fprintf(&script, `mset k%03d {"name":"a name of some length","plot":"%s"}`+"\n", i, strings.Repeat("x", width))
		}
		dir := fill(t, "begin\n"+script.String()+"commit")
		term := shellIn(t, dir, "t.kv", "PAGER=cat >paged")
		answer(term, "list -w 'plot like x%'")
		paged, err := os.ReadFile(filepath.Join(dir, "paged"))
		if n := strings.Count(string(paged), "plot"); err != nil || n != 1 {
			t.Errorf("with widths %v, the table has %d headers (%v), want 1", c, n, err)
		}
	}
}

func TestPlaceholderKeepsNumbersAlignedRight(t *testing.T) {
	term := shellIn(t, fill(t, `mset a {"n":"4000000","word":"7","note":"1"} b {"n":"#N/A","word":"seven","note":"2"}
		mset c {"n":"134966411","word":"six","note":"see the other table"}`), "t.kv")
	wantAnswer(t, term, "list -v", `key          n  word   note
a      4000000  7      1
b         #N/A  seven  2
c    134966411  six    see the other table
3 rows`)
	wantAnswer(t, term, "list --fields n -m pretty | cat", "key  n\na    4000000\nb    #N/A\nc    134966411")
	if _, got := answer(term, "list --fields n -m table"); !strings.Contains(got, "| #N/A      |") {
		t.Errorf("-m table prints\n%s\nwant its column aligned left", got)
	}
}

func TestShorteningIsExplainedOnce(t *testing.T) {
	term := shellIn(t, fill(t, "set note "+strings.Repeat("x", 200)), "t.kv")
	answer(term, "list -v -q") // This one explains nothing.
	do(t, term, "list -v", "1 row, shortened to fit; -m vertical shows everything")
	wantAnswer(t, term, "list -v", "key   value\nnote  "+strings.Repeat("x", 73)+"…\n1 row")
}

func TestViIsExplainedOnce(t *testing.T) {
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "vi"), []byte("#!/bin/sh\necho x >>\"$1\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	term := shellIn(t, t.TempDir(), "t.kv", "PATH="+bin)
	for _, key := range []string{"\x03", "\r"} { // A user who has backed out is asked again.
		term.Finish("\x0cedit a\r")
		term.WaitLine("Press Enter to continue |")
		term.Finish(key)
		term.WaitLine("t.kv> |")
	}
	wantAnswer(t, term, "edit a", "OK rev 2")
}

func TestLogShowsSampleOfLargeTransaction(t *testing.T) {
	pairs := func(n int) (text string) {
		for i := range n {
			text += fmt.Sprintf(" k%03d v%d", i, n)
		}
		return text
	}
	term := shellIn(t, fill(t, "mset"+pairs(100)+"; mset"+pairs(101)), "t.kv", "PAGER=grep -c k[0-9]")
	for line, want := range map[string]string{
		"log -n 1":                 "… 99 more: log 2 shows all",
		"log":                      "… 90 more: log 1 shows all",
		"log -n 1 --grep k0":       "… 90 more: log --grep k0 2 shows all",
		"log -n 1 -m pretty | cat": "… 91 more: log 2 shows all",
		"log 2":                    "101",
	} {
		if _, got := answer(term, line); !strings.HasSuffix(got, want) {
			t.Errorf("%s prints\n%s\nwant it to end with %q", line, got, want)
		}
	}
}

func TestSearchWordsAreEasyToFind(t *testing.T) {
	term := shellIn(t, t.TempDir(), "t.kv")
	for word, meant := range map[string]string{"prefix": "list --prefix", "suffix": "list --suffix", "wal": "log"} {
		wantAnswer(t, term, word+" hero:14", fmt.Sprintf("kvsh: unknown command %q\nhint: did you mean %q?", word, meant))
	}
	term.Finish("\x0chelp\r")
	term.WaitText("--prefix or --suffix")

	help := exec.Command("kvsh", "help")
	help.Env = append(os.Environ(), "TERM=xterm", "PAGER=false")
	screentest.Start(t, 80, 24, help).WaitText("--prefix or --suffix")
}
