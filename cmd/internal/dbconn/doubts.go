package dbconn

import (
	"errors"
	"io/fs"
	"slices"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
)

// A doubt is a notice that the command line is probably not what the user meant, such as a filter
// on a misspelled field (see notice.Notice.IsDoubt). It refuses the command, with exit status 6.
//
// The Conn holds the doubts of the running command, and every write asks for the Refusal before it
// commits. So does the session, before it asks the user, starts a program or replaces a file.
// EndCommand refuses a command that has done none of these things, such as a read.
//
// A refused command must have changed nothing. So once a command has written, its later doubts are
// only printed.
//
// A check that looks for a doubt often reads the database. If that read fails, the check knows
// neither that the line is right nor that it is wrong, so the command fails with the error of the
// read (see FailCheck).

// A commandState is what a Conn knows about the running command.
type commandState struct {
	held       []notice.Notice // see Hold
	checkErr   error           // see FailCheck
	isUnderway bool            // it is too late to refuse the command
}

// Hold keeps notices until the next write of the running command has succeeded, and then prints
// them. If there is no such write, they are dropped. A doubt among them refuses the
// command, and a hint that follows the doubt becomes the hint of that error.
func (c *Conn) Hold(notices ...notice.Notice) { c.command.held = append(c.command.held, notices...) }

// FailCheck takes the error of a read that a check has made, which may be nil. If IsReadFailure holds
// for it, it refuses the running command as a doubt would.
func (c *Conn) FailCheck(err error) {
	if c.RefusesDoubts() && c.command.checkErr == nil && IsReadFailure(err) {
		c.command.checkErr = err
	}
}

// IsReadFailure reports whether err says that stored data cannot be read, because of damage, the file
// system or the server. A missing key, revision or database is no such failure.
func IsReadFailure(err error) bool {
	_, isOfFile := errors.AsType[*fs.PathError](err)
	isUnreadableFile := isOfFile && !errors.Is(err, fs.ErrNotExist)
	return isUnreadableFile || errors.Is(err, engine.ErrDamaged) || errors.Is(err, engine.ErrUnavailable)
}

// dropHeld drops all but the first n held notices.
func (c *Conn) dropHeld(n int) {
	if len(c.command.held) > n {
		c.command.held = c.command.held[:n]
	}
}

// release prints the held notices, now that the write w has succeeded.
func (c *Conn) release(w WriteResult) {
	c.StopRefusing()
	for _, n := range c.command.held {
		c.host.TellOfWrite(n, w)
	}
	c.dropHeld(0)
}

// RefusesDoubts reports whether a doubt would refuse the running command.
func (c *Conn) RefusesDoubts() bool { return !c.command.isUnderway }

// StopRefusing lets the running command go on despite any further doubts. A command calls it before
// it begins work that a refusal cannot take back, such as running jobs. From then on, any goroutine
// may call Refusal.
func (c *Conn) StopRefusing() {
	if c.RefusesDoubts() {
		c.command.isUnderway = true
	}
}

// Refusal returns an error with exit status 6 if a doubt refuses the running command, or the
// error of a check that has failed.
func (c *Conn) Refusal() error {
	if !c.RefusesDoubts() {
		return nil
	}
	if c.command.checkErr != nil {
		return c.command.checkErr
	}
	notices := c.command.held
	i := slices.IndexFunc(notices, func(n notice.Notice) bool { return n.IsDoubt })
	if i < 0 {
		return nil
	}

	e := exit.Refusedf("%s", notices[i].Unlabeled())
	// A hint directly after the doubt belongs to it.
	if rest := notices[i+1:]; len(rest) > 0 && rest[0].Kind == notice.KindHint {
		e.Hint = notice.Note(rest[0].Unlabeled(), rest[0].Commands...)
	}
	return e
}

// EndCommand returns the final result of a command that has returned err, and drops its held
// notices. A refusal replaces a success or an error with status 1, such as a missing key. The error
// of a check also replaces any verdict on the line, which may rest on a partial result.
func (c *Conn) EndCommand(err error) error {
	refusal := c.Refusal()
	blamesLine := exit.Status(err) == exit.Usage || exit.Status(err) == exit.Refused
	mayBeMisjudged := blamesLine && c.command.checkErr != nil
	c.command = commandState{}
	if refusal == nil || (!mayBeMisjudged && !exit.Outranks(refusal, err)) {
		return err
	}
	return &exit.Error{Err: refusal, DiscardsTx: exit.DiscardsTx(err)}
}
