package shell

import (
	"context"
	"io"
	"slices"
	"time"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/erasure"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
)

// A line that encrypts a plain value erases the plain text, which rewrites the whole database. So
// the lines of a script share one erasure, much as they share an fsync. It comes before the script
// ends or waits for input, and before any line that might see the history, copy the database or
// leave it. If it fails, the script ends.

// withDeferredErasure calls run, which runs a script, and then does the erasure that is left.
func withDeferredErasure(ctx context.Context, s *session.Session, run func() error) error {
	wasDeferring := s.DefersErasure
	s.DefersErasure = true
	err := run()
	s.DefersErasure = wasDeferring

	erasureErr := flushErasure(ctx, s)
	if erasureErr == nil {
		return err
	}
	if err != nil {
		s.Report(err)
	}
	return erasureErr
}

// flushErasure does the deferred erasure in the database of the session, between two lines. It also
// finishes the erasure of a killed process, since this script may be the rest of its script.
func flushErasure(ctx context.Context, s *session.Session) error {
	if s.DB.InTx() {
		return nil // The transaction was begun after the last flush, or spans the script.
	}

	// The commands in a hint must not name the database of the last line.
	lineDB := s.LineDB
	s.LineDB = ""
	if err := erasure.Flush(ctx, s); err != nil {
		return err
	}
	erasure.FinishInterrupted(ctx, s)
	s.LineDB = lineDB
	return nil
}

// eraseBeforeLine does the deferred erasure, unless line is a simple read or write, or stores more
// secrets.
func eraseBeforeLine(ctx context.Context, s *session.Session, line []string) error {
	if len(line) == 0 || cmdline.GroupRoleOf(line) != cmdline.RunsAlone || slices.Contains(line, "--secret") {
		return nil
	}
	return flushErasure(ctx, s)
}

// maxErasureDelay limits how long a script that never waits for its input defers an erasure.
const maxErasureDelay = time.Minute

// eraseBeforeRead does the deferred erasure if a read of the script would wait.
func eraseBeforeRead(ctx context.Context, s *session.Session, script io.Reader) error {
	backlog := s.ErasureBacklog()
	if len(backlog.Secrets) == 0 {
		return nil
	}
	if terminal.IsDrained(script) || time.Since(backlog.Since) > maxErasureDelay {
		return flushErasure(ctx, s)
	}
	return nil
}
