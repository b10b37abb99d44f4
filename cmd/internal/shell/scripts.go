package shell

import (
	"context"
	"fmt"
	"slices"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/session"
	"kvsh/format"
)

// Run runs what has no command: -c and -f, the shell, or a script on stdin.
func (r *Runner) Run(ctx context.Context, s *session.Session) error {
	scripts, stdin := s.Settings.Scripts, session.Script{Name: "-", File: true}
	if len(scripts) == 0 && s.InTerminal {
		return r.Shell(ctx, s)
	}
	if len(scripts) == 0 {
		scripts = []session.Script{stdin}
	}
	s.StdinIsScript = slices.Contains(scripts, stdin)
	return r.scripts(ctx, s, scripts)
}

// scripts runs scripts, which share an open transaction. With --atomic or --dry-run, they are one transaction.
func (r *Runner) scripts(ctx context.Context, s *session.Session, scripts []session.Script) error {
	s.Origin = session.FromScript
	if s.Settings.Atomic || s.Settings.DryRun {
		if err := s.Begin(ctx); err != nil {
			return err
		}
		s.Atomic = true
	}
	var run scriptRun
	for _, sc := range scripts {
		if err := r.script(ctx, s, sc, &run); err != nil {
			s.EndTx()
			return err
		}
	}
	s.At = nil
	switch {
	case s.Atomic:
		return endAtomic(ctx, s, &run)
	case s.Tx != nil:
		n := s.Tx.Writes()
		s.EndTx()
		err := exit.Usagef("the script ended with a transaction still open: %s discarded", format.Plural(int64(n), "write"))
		s.Report(err)
		if run.firstError == nil {
			run.firstError = err
		}
	}
	return run.result()
}

// endAtomic commits the transaction of all scripts, unless there was an error.
func endAtomic(ctx context.Context, s *session.Session, run *scriptRun) error {
	defer s.EndTx()
	n := s.Tx.Writes()
	switch {
	case run.firstError != nil:
		s.Note(fmt.Sprintf("nothing was written: %s discarded", format.Plural(int64(n), "write")))
		return run.result()
	case s.Settings.DryRun:
		if err := s.PreviewTx(ctx); err != nil {
			return err
		}
		s.Note(fmt.Sprintf("dry run: %s discarded", format.Plural(int64(n), "write")))
		return run.result()
	}
	w, err := s.Commit(ctx)
	if err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if n > 0 {
		if err := s.Acknowledge(w); err != nil {
			return err
		}
	}
	return run.result()
}
