package changes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/repair"
	"kvsh/format"
)

// log --uncommitted -m kvsh turns transactions that never became part of the database, for example
// after a crash, into a script that the user can review and run:
//
//	# NOT COMMITTED  (where the transaction was found, and what is known about it)
//	begin
//	# The next line overwrites what revision 12 has written since.
//	set "tea" "4"
//	commit
//
// The database may have changed since, so a comment marks each line that would overwrite a later
// change, as far as the history still shows it. An incomplete transaction gets no commit, so that
// running the script does not apply half of it.

// redoFile is the suggested name of a script that applies uncommitted writes.
const redoFile = "redo.kvsh"

// redoAdvice returns, for each file, the command that saves its writes as a script. The oldest file
// comes first, so that running the scripts in that order normally leaves the newest values. The
// result is zero if no write can be read.
//
// hasSeveralFiles means that the database has several files with uncommitted bytes, readable or
// not. Only then does a command have to name its file.
func redoAdvice(all []uncommittedTx, hasSeveralFiles bool) notice.Notice {
	withWrites := slices.DeleteFunc(slices.Clone(all), func(c uncommittedTx) bool { return len(c.Writes) == 0 })
	files := filesOldestFirst(withWrites)
	save := func(file []uncommittedTx, script string) notice.Command {
		words := []string{"log", "--uncommitted"}
		if hasSeveralFiles {
			words = append(words, file[0].File)
		}
		return notice.Run(append(words, "-m", "kvsh")...).WithRedirect("> " + script)
	}

	switch len(files) {
	case 0:
		return notice.Notice{}
	case 1:
		return notice.Note("to review and apply it, save it as commands", save(files[0], redoFile))
	}
	var commands []notice.Command
	for i, file := range files {
		commands = append(commands, save(file, fmt.Sprintf("redo%d.kvsh", i+1)))
	}
	return notice.Note("to review and apply them in this order, save them as commands", commands...)
}

// writeRedoScript writes the script for the uncommitted transactions of one file, and then tells
// the user how to run it.
func writeRedoScript(ctx context.Context, s *session.Session, all []uncommittedTx, hasSeveralFiles bool) error {
	if len(all) == 0 {
		return nil
	}

	complete := true
	var overwrites int64
	err := s.DB.View(ctx, func(tx engine.Tx) error {
		versions := func(family, key string) iter.Seq2[engine.Entry, error] {
			return s.DB.Reader().Versions(ctx, family, key)
		}
		script := redoScript{
			out: s.Data, current: tx, versions: versions,
			keyExists: make(map[keyName]bool), isOneOfSeveral: hasSeveralFiles,
		}
		for i, c := range all {
			if err := script.writeTransaction(c); err != nil {
				return err
			}
			if c.isComplete() {
				continue
			}
			complete = false
			if i+1 < len(all) {
				// Without a rollback, the next commit would include these changes.
				fmt.Fprintln(s.Data, "rollback")
			}
		}
		overwrites = script.overwrites
		return nil
	})
	if err != nil {
		return err
	}

	script := redoFileOfOutput(s)
	apply := notice.Run("-f", script)
	if s.Origin == session.FromShell {
		apply = notice.Written(".read " + format.Word([]byte(script)))
	}
	if !complete {
		s.Alert(`a transaction is incomplete, so it has no "commit": add the missing changes and that line to apply it`)
	}
	if overwrites > 0 {
		s.Note(fmt.Sprintf("%s would overwrite a later change; search the script for %q", format.HumanPlural(overwrites, "line"), overwriteMark))
	}
	if _, place := session.SplitMessage(all[0].Message); place != "" {
		// Replaying the lines and then resuming their script would run them twice.
		s.Note("these writes begin at " + place + "; if you resume that script, do not run them too")
	}
	s.Tell(notice.Note("review the commands, then run the file, for example", apply))
	remnant := all[0].remnant
	if remnant.Kind != repair.TornTail {
		s.Note("when you no longer need it, you can delete " + ospath.Join(s.Path(), remnant.File))
	}
	return nil
}

// redoFileOfOutput returns the name of the file that gets the script, or redoFile if that is
// unknown. A process is not told the name of the file to which sh has redirected its output, so the
// function compares stdout with the scripts in the working directory.
func redoFileOfOutput(s *session.Session) string {
	if s.OutFile != "" {
		return s.OutFile // The user has redirected the output at the prompt.
	}
	stdout, isFile := s.Out.(*os.File)
	if !isFile {
		return redoFile
	}
	output, err := stdout.Stat()
	if err != nil {
		return redoFile
	}

	names, _ := filepath.Glob("*.kvsh") // The pattern is valid.
	for _, name := range names {
		if info, err := os.Stat(name); err == nil && os.SameFile(info, output) {
			return name
		}
	}
	return redoFile
}

// isComplete reports whether all changes of the transaction are known and verified.
func (c uncommittedTx) isComplete() bool { return c.Bad == "" && c.Imported == 0 }

// precedes reports whether a version was committed after the transaction was cut off. Revisions
// alone do not show that. If revisions 11 to 110 were cut off together, the next commit becomes
// revision 11, although it is newer than all of them.
func (c uncommittedTx) precedes(version engine.Entry) bool {
	return version.Rev >= c.Rev || version.Stamp > c.Stamp
}

// A redoScript writes the commands of uncommitted transactions.
type redoScript struct {
	out      io.Writer // a write error is reported when it is flushed
	current  engine.Tx // the state to which the script will be applied
	versions func(family, key string) iter.Seq2[engine.Entry, error]

	// keyExists has the keys that the complete transactions so far have written, and says whether
	// each exists afterwards. For these keys, it overrides current.
	keyExists map[keyName]bool

	// isOneOfSeveral means that the script of another file may run first, and create or delete keys.
	isOneOfSeveral bool

	// overwrites counts the lines that have a comment with overwriteMark.
	overwrites int64
}

// overwriteMark begins the comment on a line that would overwrite a later change.
const overwriteMark = "# The next line"

// markOverwrite writes such a comment. effect completes its sentence.
func (r *redoScript) markOverwrite(effect string) {
	r.overwrites++
	fmt.Fprintln(r.out, overwriteMark, effect)
}

func (r *redoScript) writeTransaction(c uncommittedTx) error {
	fmt.Fprintf(r.out, "# NOT COMMITTED  %s\n", format.Safe(c.location()))
	for _, fact := range c.facts() {
		fmt.Fprintf(r.out, "# %s\n", fact)
	}
	fmt.Fprintln(r.out, "begin")
	for i := range c.Writes {
		if err := r.writeChange(c, &c.Writes[i]); err != nil {
			return err
		}
	}
	if c.Partial != nil {
		fmt.Fprintf(r.out, "# The bytes end within the next change, which begins:\n# %s\n", commandOf(c.Partial))
	}
	switch {
	case !c.isComplete():
		fmt.Fprintln(r.out, "# INCOMPLETE: the transaction is left open, so these commands write nothing.")
	case messageOf(c.Message) != "":
		fmt.Fprintf(r.out, "commit -M %s\n", format.AppendQuote(nil, []byte(messageOf(c.Message))))
	default:
		fmt.Fprintln(r.out, "commit")
	}
	return nil
}

func (r *redoScript) writeChange(c uncommittedTx, e *engine.Write) error {
	// Damaged bytes can decode to an invalid write. Show it only as a comment.
	if err := e.Check(); err != nil {
		fmt.Fprintf(r.out, "# not valid: %s\n", format.Safe(commandOf(e)))
		return nil
	}

	entry, err := r.current.In(e.Family).Get(e.Key)
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	key := keyName{e.Family, e.Key}
	exists, known := r.keyExists[key]
	if !known {
		exists = err == nil
	}

	// Here, err is nil if the key exists now, and otherwise engine.ErrNotFound.
	if err == nil && c.precedes(entry) {
		r.markOverwrite(fmt.Sprintf("overwrites what revision %d has written since.", entry.Rev))
	}
	if err != nil && !e.Delete {
		if err := r.markDeletion(c, e); err != nil {
			return err
		}
	}

	// A plain del of a missing key would fail, and discard the transaction.
	switch {
	case e.Delete && r.isOneOfSeveral:
		fmt.Fprintln(r.out, commandOf(e, "--ignore-missing"))
	case e.Delete && !exists:
		fmt.Fprintln(r.out, "# already deleted: "+commandOf(e))
	default:
		fmt.Fprintln(r.out, commandOf(e))
	}
	if c.isComplete() {
		r.keyExists[key] = !e.Delete
	}
	return nil
}

// markDeletion writes a comment if the key of e, which does not exist, was deleted after the transaction was cut off.
func (r *redoScript) markDeletion(c uncommittedTx, e *engine.Write) error {
	// Only the first version, which is the newest, is of interest.
	for latest, err := range r.versions(e.Family, e.Key) {
		if err == nil && c.precedes(latest) {
			r.markOverwrite(fmt.Sprintf("brings back a key that revision %d has deleted or let expire since.", latest.Rev))
		}
		return err
	}
	return nil
}

// commandOf returns the command that makes a change, with any further flags.
func commandOf(e *engine.Write, flags ...string) string {
	line := []byte("set ")
	if e.Delete {
		line = []byte("del --exact ")
	}
	for _, flag := range flags {
		line = append(line, flag+" "...)
	}
	if e.Family != "" {
		line = fmt.Appendf(line, "--cf %s ", format.Word([]byte(e.Family)))
	}
	if !e.Expires.IsZero() {
		line = fmt.Appendf(line, "--expires-at %s ", format.AppendTime(nil, e.Expires))
	}
	// Quotes do not keep a key from being read as a flag.
	if strings.HasPrefix(e.Key, "-") {
		line = append(line, "-- "...)
	}
	line = format.AppendQuote(line, []byte(e.Key))
	if !e.Delete {
		line = format.AppendQuote(append(line, ' '), e.Value)
	}
	return string(line)
}
