package report

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/repair"
	"kvsh/format"
)

// writeScript writes uncommitted transactions as commands that apply them to the database as it is now. Only a complete
// transaction ends with commit.
func writeScript(ctx context.Context, s *session.Session, all []cutOff) error {
	if len(all) == 0 {
		return nil
	}
	complete := true
	err := s.View(ctx, func(tx engine.Tx) error {
		script := redoScript{out: s.Data, now: tx, written: make(map[familyKey]bool)}
		for i, c := range all {
			if err := script.transaction(c); err != nil {
				return err
			}
			if c.isComplete() {
				continue
			}
			complete = false
			if i+1 < len(all) {
				fmt.Fprintln(s.Data, "rollback") // or the next commit would include these changes
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	apply := s.AsTyped("-f", "redo.kvsh")
	if s.Origin == session.FromShell {
		apply = ".read redo.kvsh"
	}
	if !complete {
		s.Note(`a transaction is incomplete, so it has no "commit": add the missing changes and that line to apply it`)
	}
	s.NoteWithCommands("review the commands, then run the file, for example:", apply)
	if from := all[0].from; from.Kind != repair.TornTail {
		s.Note("when you no longer need it, you can delete " + filepath.Join(s.Path(), from.File))
	}
	return nil
}

// isComplete reports whether all changes of the transaction are known and verified.
func (c cutOff) isComplete() bool { return c.Bad == "" && c.Imported == 0 }

type familyKey struct{ family, key string }

// A redoScript writes the commands of uncommitted transactions.
type redoScript struct {
	out     io.Writer // an error shows when it is flushed
	now     engine.Tx
	written map[familyKey]bool // whether a key exists after the complete transactions so far, if they write it
}

func (r *redoScript) transaction(c cutOff) error {
	fmt.Fprintf(r.out, "# NOT COMMITTED  %s\n", format.Safe(c.where()))
	for _, fact := range c.facts() {
		fmt.Fprintf(r.out, "# %s\n", fact)
	}
	fmt.Fprintln(r.out, "begin")
	for i := range c.Writes {
		if err := r.change(c, &c.Writes[i]); err != nil {
			return err
		}
	}
	if c.Partial != nil {
		fmt.Fprintf(r.out, "# The bytes end within the next change, which begins:\n# %s\n", commandOf(c.Partial))
	}
	switch {
	case !c.isComplete():
		fmt.Fprintln(r.out, "# INCOMPLETE: the transaction is left open, so these commands write nothing.")
	case c.Message != "":
		fmt.Fprintf(r.out, "commit -M %s\n", format.AppendQuote(nil, []byte(c.Message)))
	default:
		fmt.Fprintln(r.out, "commit")
	}
	return nil
}

func (r *redoScript) change(c cutOff, e *engine.Write) error {
	if err := e.Check(); err != nil { // the bytes are damaged
		fmt.Fprintf(r.out, "# not valid: %s\n", format.Safe(commandOf(e)))
		return nil
	}
	current, err := r.now.In(e.Family).Get(e.Key)
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	key := familyKey{e.Family, e.Key}
	exists, known := r.written[key]
	if !known {
		exists = err == nil
	}
	if err == nil && current.Rev >= c.Rev {
		fmt.Fprintf(r.out, "# The next line overwrites what revision %d has written since.\n", current.Rev)
	}
	if e.Delete && !exists { // del would fail and discard the transaction
		fmt.Fprint(r.out, "# already deleted: ")
	}
	fmt.Fprintln(r.out, commandOf(e))
	if c.isComplete() {
		r.written[key] = !e.Delete
	}
	return nil
}

// commandOf returns the command that makes a change.
func commandOf(e *engine.Write) string {
	line := []byte("set ")
	if e.Delete {
		line = []byte("del --exact ")
	}
	if e.Family != "" {
		line = fmt.Appendf(line, "--cf %s ", format.Word([]byte(e.Family)))
	}
	if !e.Expires.IsZero() {
		line = append(format.AppendTime(append(line, "--expires-at "...), e.Expires), ' ')
	}
	if strings.HasPrefix(e.Key, "-") { // quotes do not keep a key from being read as a flag
		line = append(line, "-- "...)
	}
	line = format.AppendQuote(line, []byte(e.Key))
	if !e.Delete {
		line = format.AppendQuote(append(line, ' '), e.Value)
	}
	return string(line)
}
