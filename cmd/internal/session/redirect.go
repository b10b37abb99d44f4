package session

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"

	"kvsh/repl/words"
)

// defaultPager prints what fits the screen, and shows longer output page by page.
const defaultPager = "less -FRX"

// PagerProgram returns the program that shows long output, for sh, or "off".
func (s *Session) PagerProgram() string {
	if program := cmp.Or(s.Settings.Pager, s.Getenv("PAGER")); program != "" {
		return program
	}
	if _, err := exec.LookPath("less"); err != nil {
		return "off"
	}
	return defaultPager
}

// Redirect runs a command of the shell and sends its data where the line says: to a file, to a program, or to the
// terminal by way of the pager. A command that fails before it prints anything neither touches the file nor starts the
// program.
func (s *Session) Redirect(ctx context.Context, c words.Command, run func() error) error {
	s.Redirected = c.Redirect != words.ToOutput
	defer func() { s.Redirected = false }()
	switch c.Redirect {
	case words.ToFile, words.AddFile:
		return s.runToFile(c.Target, c.Redirect == words.AddFile, run)
	case words.ToPipe:
		p := s.newPager(ctx, c.Target)
		p.isPipe = true
		return s.runPaged(p, run)
	}
	if s.InTerminal && s.OutTerminal && s.Height != nil && s.Getenv("TERM") != "dumb" {
		if program := s.PagerProgram(); program != "off" {
			return s.runPaged(s.newPager(ctx, program), run)
		}
	}
	return run()
}

func (s *Session) newPager(ctx context.Context, command string) *pager {
	return &pager{Streams: s.Streams, ctx: ctx, command: command, terminal: s.dataOut(), prepare: func(c *exec.Cmd) {
		s.Progress.End() // which would write over the output of the program
		c.Env = append(os.Environ(), "KVSH_DB="+s.absolutePath())
	}}
}

func (s *Session) runPaged(p *pager, run func() error) error {
	s.pager = p
	s.Data.Reset(p)
	err := run()
	err = cmp.Or(err, s.FlushOutput())
	if p.isPipe && p.program == nil && completed(err) {
		err = cmp.Or(p.start(), err) // empty output is a result too
	}
	s.Data.Reset(s.dataOut())
	s.pager = nil
	return p.end(err)
}

// completed reports whether a command that returned err ran to its end, even if its answer was "no".
func completed(err error) bool { return err == nil || errors.Is(err, ErrNo) }

// Paged runs a command of the process. It shows long output page by page, as Git does.
func (s *Session) Paged(ctx context.Context, run func() error) error {
	if s.Origin != FromArgs {
		return run()
	}
	return s.Redirect(ctx, words.Command{}, run)
}

// Unbuffered writes data to the output at once.
type Unbuffered struct{ *Session }

func (u Unbuffered) Write(b []byte) (int, error) {
	n, err := u.Data.Write(b)
	return n, errors.Join(err, u.FlushOutput())
}
