package session

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/internal/process/terminal"
)

// Progress is for a terminal that can erase a line, and for people who want it.
func TestProgressIsForTerminals(t *testing.T) {
	for _, c := range []struct {
		terminal, quiet bool
		term            string
		want            bool
	}{
		{true, false, "xterm", true},
		{false, false, "xterm", false},
		{true, true, "xterm", false},
		{true, false, "dumb", false},
		{true, false, "", false},
	} {
		s := NewSession(terminal.Streams{
			In: strings.NewReader(""), Out: &bytes.Buffer{}, Err: &bytes.Buffer{}, ErrTerminal: c.terminal,
			LookupEnv: func(name string) (string, bool) { return c.term, name == "TERM" },
		})
		s.Settings.Quiet = c.quiet
		p := s.StartProgress("x")
		p.End()
		if (p != nil) != c.want {
			t.Errorf("terminal %v, quiet %v, TERM=%q: shows progress: %v, want %v", c.terminal, c.quiet, c.term, p != nil, c.want)
		}
	}
}

// The reader of a pipe may be a pager, whose screen the line would overwrite.
func TestProgressStaysOffPagers(t *testing.T) {
	reader, pipe, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer pipe.Close()
	file, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	open := func(out *os.File) *Session {
		return NewSession(terminal.Streams{
			In: strings.NewReader(""), Out: out, Err: file, ErrTerminal: true,
			LookupEnv: func(name string) (string, bool) { return "xterm", name == "TERM" },
		})
	}
	check := func(s *Session, output string, want bool) {
		p := s.StartProgress("x")
		p.End()
		if (p != nil) != want {
			t.Errorf("output to %s: shows progress: %v, want %v", output, p != nil, want)
		}
	}
	check(open(pipe), "a pipe", false)
	s := open(file)
	check(s, "a file", true)
	err = s.Through(t.Context(), terminal.Filter{Command: "cat", IsPipe: true, Env: os.Environ}, func() error {
		_, err := terminal.Unbuffered{Terminal: s.Terminal}.Write([]byte("row\n"))
		check(s, "a running program", false)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
