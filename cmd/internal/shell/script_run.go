package shell

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/repl/words"
)

// A scriptRun is the result of the scripts so far. A command that does not succeed ends in one of
// two ways:
//
//   - An answer is a "no", such as a missing key. The script goes on, unless the answer discards
//     its transaction. In strict mode, exit.StrictNo turns an answer into a failure.
//   - A failure is any other error. The script ends, unless --keep-going is set.
//
// Either is printed at once, except for a failure after the context or the output has ended. A
// printed failure is passed up as exit.Reported, which keeps its status but is not printed again.
type scriptRun struct {
	// These decide the exit status, in this order.
	firstError error // The first failure that the scripts went on after; see result.
	conflict   error // The conflict that a transaction was lost to.
	answer     error // The latest answer, unless a command has succeeded since.

	// These fields serve a note at the end of the scripts, since the lines after a cp or mv may
	// rely on its success. failedTransfer names the first cp or mv that found no key, with its
	// position. wentOn says that another command has run after it, and strictWouldEnd that strict
	// mode would have stopped the script there.
	failedTransfer string
	wentOn         bool
	strictWouldEnd bool

	// words holds the words of the current command. Its memory is reused for the next one.
	words []string
}

// result returns the first failure. A "no" that strict mode has turned into a failure gives way to
// a later failure of another kind. Without a failure, result returns "no" if that was the answer of
// the last command or a transaction was lost.
func (run *scriptRun) result() error {
	switch {
	case run.firstError != nil:
		return exit.Reported(run.firstError)
	case run.conflict != nil:
		return exit.Reported(run.conflict)
	case run.answer != nil:
		return exit.ErrNo
	}
	return nil
}

// script runs one script. It returns only an error that ends all scripts. With --keep-going, that
// is a script that cannot be opened, the end of the context or of the output, or an error for which
// exit.EndsScript holds, such as a discarded transaction.
func (r *Runner) script(ctx context.Context, s *session.Session, sc session.Script, run *scriptRun) error {
	name, in, err := openScript(ctx, s, sc)
	if err != nil {
		return err
	}
	defer in.Close()

	// The queue collects consecutive writes, so that they share an fsync. The script is read
	// through it, so that it can run them before a wait for more input.
	queue := &writeQueue{ctx: ctx, s: s, runner: r, run: run, in: in}
	commands := words.NewScript(name, queue)
	for {
		c, readErr := commands.Next()
		run.words = c.Texts(run.words[:0])
		if readErr == nil {
			isQueued := queue.add(c, run.words)
			if isQueued {
				continue
			}
		}

		// The queued commands come before anything else, even before a syntax error.
		if err := queue.flush(); err != nil {
			return err
		}
		if readErr == io.EOF {
			return nil
		}

		var lineErr error
		if readErr != nil {
			lineErr = cmdline.ExplainSQL(readErr)
		} else {
			lineErr = r.scriptCommand(ctx, s, c, run.words)
		}
		if errors.Is(lineErr, ErrQuit) {
			return nil
		}
		if lineErr != nil && s.Settings.KeepGoing {
			lineErr = guardLaterLines(s, c, lineErr)
		}
		if err := endLine(ctx, s, c, lineErr, run); err != nil {
			return err
		}
	}
}

// openScript opens a script. name is its name in messages.
func openScript(ctx context.Context, s *session.Session, sc session.Script) (name string, in io.ReadCloser, err error) {
	switch {
	case !sc.File:
		return sc.Name, io.NopCloser(strings.NewReader(sc.Text)), nil
	case sc.Name == "-":
		// At the prompt, a read that Ctrl-C had abandoned would swallow the next keys.
		return "stdin", s.OpenStdin(s.Running), nil
	}
	in, err = s.OpenInput(ctx, sc.Name)
	return sc.Name, in, err
}

// scriptCommand runs c, whose words are line, unless the context has ended.
func (r *Runner) scriptCommand(ctx context.Context, s *session.Session, c words.ScriptCommand, line []string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := r.parsedLine(ctx, s, line, &c.Command); err != nil {
		return r.explainCutValue(s, c, err)
	}
	return nil
}

// explainCutValue replaces the error of c if c is really the rest of a value that an unquoted
// semicolon has cut, as in set dsn Server=db;Database=shop. By then the set has run, with the first
// part of the value.
func (r *Runner) explainCutValue(s *session.Session, c words.ScriptCommand, err error) error {
	if exit.Status(err) != exit.Usage || !r.isRestOfWord(s, c.Source(), c.Command) {
		return err
	}
	before := strings.ReplaceAll(c.Source()[:c.Words[0].Start], ";", " ")
	if !slices.ContainsFunc(strings.Fields(before), cmdline.StoresValues) {
		return err
	}

	hint := r.nearCommand(s, c.Command) + "if the ';' is part of a value, the value was cut there, and needs quotes"
	return exit.Usagef("unknown command after ';'").WithHint(hint)
}

// endLine records the outcome of a command, and reports its error or a syntax error. It returns nil
// if the script continues.
func endLine(ctx context.Context, s *session.Session, c words.ScriptCommand, err error, run *scriptRun) error {
	s.RestartPaging()
	run.wentOn = run.failedTransfer != ""
	if err == nil {
		run.answer = nil
		return nil
	}

	// A message begins with the position in s.At. If all scripts end here, the position stays set,
	// because the error is printed further up.
	if len(c.Words) > 0 && !exit.IsReported(err) {
		s.At = new(c.Position())
	}
	isPlainAnswer := exit.IsPlainAnswer(err)
	if !isPlainAnswer && endsAllScripts(ctx, err) {
		return WithCancelCause(ctx, err)
	}
	s.Report(err)
	s.At = nil

	switch {
	case isPlainAnswer:
		run.recordAnswer(c, err)
		return nil
	case s.Settings.KeepGoing && !exit.EndsScript(err):
		// A caller may accept the status of a strict "no", so that must not hide a later error.
		run.firstError = exit.Outcome(run.firstError, err)
		return nil
	}
	abandonScript(s, err)
	return exit.Reported(err)
}

// endsAllScripts reports whether the output or the context has ended, so that not even --keep-going
// can go on.
func endsAllScripts(ctx context.Context, err error) bool {
	return exit.Status(err) == exit.ClosedPipe || ctx.Err() != nil
}

// abandonScript tells the user what becomes of the open transaction of a script that err ends. It
// ends the transaction if err demands that.
func abandonScript(s *session.Session, err error) {
	// Session.Report prints nothing for an error that is marked as reported. Such an error may come
	// from a program that has printed nothing either.
	isUnexplained := exit.IsReported(err)

	switch {
	case exit.DiscardsTx(err):
		if isUnexplained {
			s.Alert("the transaction was discarded, and the script ends here")
		}
		s.DB.EndTx()
	case s.Origin == session.FromScript && uncommittedWrites(s) > 0:
		s.AlertIf(isUnexplained, discardedTxText(s))
	case s.Settings.KeepGoing && !isUnexplained:
		s.Alert("the script ends here, although --keep-going is set")
	}
}

// recordAnswer records that the answer of c was "no".
func (run *scriptRun) recordAnswer(c words.ScriptCommand, answer error) {
	run.answer = answer
	if errors.Is(answer, engine.ErrConflict) {
		run.conflict = answer
		return
	}
	if run.failedTransfer == "" {
		run.failedTransfer = describeTransfer(c)
		run.strictWouldEnd = !exit.IsEmptySelection(answer)
	}
}

// describeTransfer returns the name and the position of c if it is a cp or mv, and otherwise "".
func describeTransfer(c words.ScriptCommand) string {
	name := commandWord(c.Texts(nil))
	if spec := cmdline.Lookup(name); spec == nil || !spec.TransfersKeys {
		return ""
	}
	return name + " at " + c.Position().String()
}

// maxReadDepth limits how deeply .read can be nested, so that a file that reads itself is an error.
const maxReadDepth = 16

// read runs the commands of a file, for .read and for the rc file. A transaction that is open at
// the end of the file stays open.
func (r *Runner) read(ctx context.Context, s *session.Session, file string) error {
	if s.FilesRead == maxReadDepth {
		return exit.Usagef(".read %s: scripts are nested %d levels deep", quote.Word(file), maxReadDepth)
	}

	callerPosition := s.At
	s.FilesRead++
	defer func() {
		s.FilesRead--
		s.At = callerPosition
	}()
	s.At = nil

	var run scriptRun
	if err := r.script(ctx, s, session.Script{Name: file, File: true}, &run); err != nil {
		return err
	}
	return run.result()
}
