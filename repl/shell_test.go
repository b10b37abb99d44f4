package repl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"kvsh/format/words"
)

// outcomes has the commands of these tests that do not succeed.
var outcomes = map[string]Outcome{"fail": Failed, "quit": Quit}

// typed is what a shell does with lines: the words of each command, and its
// source from the first word to the last.
func typed(t *testing.T, lines string, s Shell) []string {
	t.Helper()
	var did []string
	s.Editor = NewPlainEditor(strings.NewReader(lines), io.Discard)
	s.Prompt = func() string { return "> " }
	s.Do = func(source string, c words.Command) Outcome {
		did = append(did, fmt.Sprintf("%q %s", c.Texts(nil), source[c.Words[0].Start:c.Words[len(c.Words)-1].End]))
		return outcomes[c.Words[0].Text]
	}
	s.Skipped = func(_ string, rest []words.Command) { did = append(did, fmt.Sprintf("not %d", len(rest))) }
	s.Syntax = func(_ string, err *words.SyntaxError) { did = append(did, err.Error()) }
	if err := s.Run(t.Context()); err != nil {
		t.Fatalf("Run(%q) = %v", lines, err)
	}
	return did
}

// After a command that fails, the rest of its line is not run, and the shell says so.
func TestShellStopsLine(t *testing.T) {
	want := []string{`["a"] a`, `["fail"] fail`, "not 2", `["c"] c`, `["fail"] fail`}
	if got := typed(t, "a; fail; b; b\nc\nfail\n", Shell{}); !slices.Equal(got, want) {
		t.Errorf("the shell does %q, want %q", got, want)
	}
}

// The end of the input ends the loop when Leave lets it.
func TestShellLeaves(t *testing.T) {
	asked := 0
	s := Shell{Leave: func() bool {
		asked++
		return asked == 3
	}}
	if got := typed(t, "a\n", s); asked != 3 || len(got) != 1 {
		t.Errorf("the shell asked %d times and did %q, want 3 times and one command", asked, got)
	}
	asked = 0
	if typed(t, "a\nquit\nb\n", s); asked != 0 {
		t.Errorf("a command that ends the loop is asked about %d times, want 0", asked)
	}
}

// A lines editor is a person who types lines; "^C" is Ctrl-C.
type linesEditor struct {
	Editor  // none: what a test does not need
	lines   []string
	prompts []string
	history []string
}

func (e *linesEditor) ReadLine(_ context.Context, prompt string) (string, error) {
	e.prompts = append(e.prompts, prompt)
	if len(e.lines) == 0 {
		return "", io.EOF
	}
	line := e.lines[0]
	e.lines = e.lines[1:]
	if line == "^C" {
		return "", ErrInterrupt
	}
	return line, nil
}

func (e *linesEditor) Ask(ctx context.Context, question string) (string, error) {
	return e.ReadLine(ctx, question)
}
func (e *linesEditor) Remember(c string, _ Outcome) { e.history = append(e.history, c) }
func (e *linesEditor) Close() error                 { return nil }

func TestShell(t *testing.T) {
	e := &linesEditor{lines: []string{"a 'b", "c'", " secret", "'x", "^C", `"\q"`, "d; e", "quit", "f"}}
	var got []string
	bad := 0
	s := Shell{
		Editor: e,
		Prompt: func() string { return "> " },
		Do: func(_ string, c words.Command) Outcome {
			got = append(got, strings.Join(c.Texts(nil), "|"))
			return outcomes[c.Words[0].Text]
		},
		Syntax: func(string, *words.SyntaxError) { bad++ },
	}
	if err := s.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"a|b\nc", "secret", "d", "e", "quit"}; !slices.Equal(got, want) {
		t.Errorf("commands = %q, want %q", got, want)
	}
	if want := []string{"a 'b\nc'", `"\q"`, "d; e", "quit"}; !slices.Equal(e.history, want) {
		t.Errorf("history = %q, want %q", e.history, want)
	}
	if bad != 1 {
		t.Errorf("%d syntax errors, want 1", bad)
	}
}

// The mark of an error stands under the place, however wide what is before it.
func TestMark(t *testing.T) {
	for _, c := range []struct{ src, line, mark string }{
		{`set k "\q"`, `set k "\q"`, "       ^"},
		{"set 世\t\"\\q\"", `set 世  "\q"`, "         ^"},
		{"set k 'a\nb' \"\\q\" c\nd", "b' \"\\q\" c", "    ^"},
	} {
		_, err := words.Split(nil, c.src, words.ShellGrammar)
		var syntax *words.SyntaxError
		if !errors.As(err, &syntax) {
			t.Fatalf("Split(%q) = %v, want a syntax error", c.src, err)
		}
		if line, mark := Mark(c.src, syntax.Offset); line != c.line || mark != c.mark {
			t.Errorf("Mark(%q) =\n%q\n%q, want\n%q\n%q", c.src, line, mark, c.line, c.mark)
		}
	}
}

// At the end of the input, the plain editor ends the row of its prompt.
func TestPlainEditorEnds(t *testing.T) {
	var out strings.Builder
	_, err := NewPlainEditor(strings.NewReader(""), &out).ReadLine(t.Context(), "> ")
	if want := "> \n"; err != io.EOF || out.String() != want {
		t.Errorf("ReadLine() = %v and prints %q, want %v and %q", err, out.String(), io.EOF, want)
	}
}
