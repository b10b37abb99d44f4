package session

import (
	"context"
	"sync/atomic"
	"time"

	"kvsh/cmd/internal/dbconn"
)

// An erasure or a restore puts a new directory in the place of the database, and a command that is
// still using the old one fails. If that command has had no effect yet, RunCommand starts it over,
// as if it had been given a moment later. The code that causes an effect records it, so commands
// need not know about any of this:
//
//	the first attempt has                    then
//	committed, or written results            it is final
//	started a program, or reported an error  it is final
//	opened a pipe, a device or a terminal    it is final, except after KeepInput
//	opened a regular file on stdin           the file is rewound
//	shown a preview, and asked a question    the next attempt does so again
//
// dbconn.Conn.StartOverIfReplaced adds the conditions that depend on the database.

// A commandRun records what a command has done so far, in one or more attempts.
type commandRun struct {
	began       time.Time
	written     int64        // the bytes of output before the command, or before its last question
	hasAsked    bool         // the current attempt has asked for confirmation
	rewindStdin func() error // nil unless the current attempt can read stdin again
	isFinal     atomic.Bool  // see MarkFinal, which any goroutine may call
}

// RunCommand calls command, and calls it again as long as it fails without any effect because its
// database was replaced. Each call must parse the line again, because a command may change its
// options as it runs. Settings are restored between the calls, and stay as the last one left them.
func (s *Session) RunCommand(ctx context.Context, command func() error) error {
	// If this is a line of a script or of the shell, the command around it must not start over.
	s.MarkFinal()
	outer, run := s.run, &commandRun{began: time.Now(), written: s.DataWritten()}
	s.run = run
	defer func() { s.run = outer }()

	settings, commits := s.Settings, s.DB.Commits()
	var err error
	return s.DB.StartOverIfReplaced(ctx, func() error {
		if err != nil {
			s.Settings = settings
			if err := s.rewindInput(); err != nil {
				return err
			}
		}

		err = command()
		s.DB.ReleaseHistory()
		hasEffect := run.isFinal.Load() || s.DB.Commits() != commits || s.DataWritten() != run.written
		if hasEffect && s.DB.MayRepeat(err) {
			return dbconn.FinalError{Err: err}
		}
		return err
	})
}

// rewindInput prepares to read the input of the previous attempt again, and tells the user why a
// question is repeated.
func (s *Session) rewindInput() error {
	if s.run.hasAsked {
		s.Alert("the database was replaced after the confirmation prompt")
	}
	rewind := s.run.rewindStdin
	s.run.hasAsked, s.run.rewindStdin = false, nil
	if rewind == nil {
		return nil
	}
	return rewind()
}

// KeepInput lets the running command start over although it reads a pipe on stdin. Call it before
// InputFile, and only if the writer of the pipe expects no answer.
func (s *Session) KeepInput() { s.run.rewindStdin, _ = s.KeepPipedStdin() }

// MarkFinal keeps the running command from starting over. Call it before an effect that a second
// run would repeat, or that uses up an input.
func (s *Session) MarkFinal() { s.run.isFinal.Store(true) }

// CommandStart returns the time at which the first attempt of the running command began.
func (s *Session) CommandStart() time.Time { return s.run.began }
