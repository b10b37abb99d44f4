package repl

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/repl/screentest"
	seeds "kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// bytesOf returns what a terminal sends for keys that are separated by spaces, such as "C-x M-b".
// Any other word is typed as it stands.
func bytesOf(keys string) string {
	named := map[string]string{
		"ESC": escape, "RET": "\r", "TAB": "\t", "SPC": " ", "DEL": "\x7f",
		"UP": "\x1b[A", "DOWN": "\x1b[B", "RIGHT": "\x1b[C", "LEFT": "\x1b[D",
	}
	var typed strings.Builder
	for key := range strings.FieldsSeq(keys) {
		key, withAlt := strings.CutPrefix(key, "M-")
		if withAlt {
			typed.WriteString(escape)
		}
		if letter, ok := strings.CutPrefix(key, "C-"); ok {
			key = string(rune(letter[0] & 0x1f))
		} else if named[key] != "" {
			key = named[key]
		}
		typed.WriteString(key)
	}
	return typed.String()
}

// withInputrc returns an environment in which the inputrc has a text.
func withInputrc(t *testing.T, text string) (getenv func(string) string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "inputrc")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(name string) string { return map[string]string{"INPUTRC": file}[name] }
}

// besideBash starts an editor and bash with the same inputrc. It returns a function that types keys
// and Enter into both, and compares their lines.
func besideBash(t *testing.T, inputrc string) (compare func(keys string)) {
	t.Helper()
	testenv.Widen(t, &chordTimeout)
	getenv, dir := withInputrc(t, inputrc), t.TempDir()
	// Bash appends each line to a file instead of running it.
	p := exec.Command(testenv.Need(t, "bash"), "--norc", "--noprofile", "-c", `set -o emacs
		while IFS= read -erp '> ' line; do history -s -- "$line"; printf '%s\n' "$line" >> lines; done`)
	p.Dir, p.Env = dir, []string{"HOME=" + dir, "INPUTRC=" + getenv("INPUTRC"), "TERM=dumb", "LC_ALL=C.UTF-8"}
	reference := screentest.Start(t, 200, 24, p)
	isVi := InputrcSelectsVi(getenv)
	d := sit(t, 200, 24, EditorOptions{Getenv: getenv, Vi: func() bool { return isVi }})
	typedLines := 0
	return func(keys string) {
		t.Helper()
		reference.Type(keys + "\r")
		var lines []string
		reference.Wait("bash to accept the line", func(s screentest.Screen) bool {
			text, _ := os.ReadFile(filepath.Join(dir, "lines"))
			lines = strings.Split(string(text), "\n")
			return len(lines) == typedLines+2 && s.Line() == ">"
		})
		d.Finish(keys + "\r")
		if got := <-d.lines; got != lines[typedLines] {
			t.Fatalf("%q gives\n%q, and in bash\n%q", keys, got, lines[typedLines])
		}
		typedLines++
	}
}

// Random editing keys give the same line as in GNU Readline. An @ shows where the cursor was. The
// kill ring lasts from line to line, so it wraps around many times.
func TestEditsAgreeWithReadline(t *testing.T) {
	compare := besideBash(t, "")
	lines := []string{"one two:three  Four-five six", "set user:42 Ada/L --ttl 5m", "a b"}
	edits := strings.Split(`C-a, C-e, C-b, C-f, LEFT, RIGHT, M-b, M-b, M-f, M-B, DEL, C-k, C-u, C-w, M-d, M-DEL, C-x DEL,
		C-y, C-y M-y, C-y M-y M-y, C-t, M-u, M-l, M-c, M-\, C-] e, M-C-] e, M-2 C-] e, C-v TAB C-b C-f,
		M-2 C-b, M-1 2 C-f, M-2 M-b, M-3 M-f, M-2 M-d, M-- M-f, M-- M-d, M-- C-k, M-3 x C-b C-f, Qz C-b C-f`, ",")
	r := seeds.Rand(t)
	compare("cut\x15start") // so that there is something to yank
	compare(bytesOf("five SPC six C-a M-2 C-] e @"))
	for _, idle := range []string{"C-] e", "DOWN", "M-q", "C-x q", "M-2 M-q", "M-y"} {
		compare(bytesOf("a SPC b SPC c M-DEL " + idle + " M-DEL C-y @"))
		compare(bytesOf("one SPC two C-w C-b C-f C-w C-y " + idle + " M-y @"))
	}
	compare(bytesOf("one C-] z two C-_ @"))
	for range seeds.Steps(t, 200) {
		keys := lines[r.IntN(len(lines))]
		for range 2 + r.IntN(7) {
			keys += bytesOf(edits[r.IntN(len(edits))])
		}
		compare(keys + "@")
	}
}

func TestHistoryKeysAgreeWithReadline(t *testing.T) {
	compare := besideBash(t, `"\C-t": forward-search-history`) // in bash, Ctrl-S stops the terminal
	for _, keys := range []string{
		"get SPC apple", "set SPC city SPC Rome", "list SPC user:", "count SPC order:",
		"a SPC M-. M-.", "b SPC M-0 M-.", "c SPC M-C-y", "M-3 C-p C-e 1", "C-r city C-j @",
		"C-r C-r C-e 2", "M-p apple RET C-e 3", "UP UP UP UP UP UP UP UP UP C-t city C-e 4",
		"UP C-w x M-r C-e 5", "one SPC two M-b C-@ C-a C-x C-x @ C-e", "get SPC x C-w C-_ C-e 6",
	} {
		compare(bytesOf(keys))
	}
}

func TestInputrcAgreesWithReadline(t *testing.T) {
	const line = "get a/b/c one:two"
	compare := besideBash(t, `
		"\C-?": backward-kill-line
		"\e[5D": backward-word
		"\e[1;2D": beginning-of-line
		"\e[15~": kill-whole-line
		Control-b: unix-filename-rubout
		"\e\C-?": unix-word-rubout
		"\ei": capitalize-word   # a comment
		"\C-xk": kill-whole-line
		"\C-gb": backward-word
		"\x14": beginning-of-line
		"\006": backward-word
		",,": backward-word
		# "\C-e": kill-line
		$if no-such-program
		"\C-a": kill-line
		$endif
		set keymap emacs-ctlx
		"a": beginning-of-line
		set keymap vi-insert
		"jk": vi-movement-mode
		"\C-e": backward-word
	`)
	for _, keys := range []string{
		"DEL", "LEFT", "ESC [5D", "ESC [1;2D", "ESC [15~", "C-b C-b", "M-DEL", "C-a M-i", "M-b C-x k", "C-g b",
		"C-t", "C-f", ",,", ",x", "C-a C-e", "C-x a", "jk",
	} {
		compare(line + bytesOf(keys) + "@")
	}

	compare = besideBash(t, `
		set editing-mode vi
		"jk": vi-movement-mode
		"\e.": beginning-of-line
		set keymap vi-command
		"H": beginning-of-line
		"gh": backward-word
		"n": vi-append-eol
	`)
	for _, keys := range []string{"jk bi", "jam", "jjk i", "jk Hi", "H jk 0fHi", "jk ghi", "jk 0n", "ESC .", "jk 0RXY ESC i"} {
		compare(line + bytesOf(keys) + "@")
	}
}
