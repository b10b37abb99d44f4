// Package traces recognizes what the commands try, work and sync leave behind, for the other
// commands that come across it: the private copy of a database that try works on, the commits in
// which work records the results of jobs, and the conflicts that sync records when two databases
// have both changed a key.
package traces

import (
	"context"
	"fmt"
	"strings"
	"time"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/syncer"
)

// NoteConflicts tells the user about the unresolved sync conflicts of a key, after show or history.
// The last note suggests the command that shows both values.
func NoteConflicts(ctx context.Context, s *session.Session, key string) {
	if s.DB.Reader() == nil {
		return
	}
	var conflicts []syncer.Conflict
	// The note is an extra: if it cannot be read, the result of the command still stands.
	_ = s.DB.View(ctx, func(tx engine.Tx) (err error) {
		conflicts, err = syncer.ConflictsOf(tx, s.Settings.Family, key)
		return err
	})
	for i, c := range conflicts {
		text := "conflict: " + describeWrite(c.Loser) + " lost to " + describeWrite(c.Winner)
		if i < len(conflicts)-1 {
			s.Note(text)
			continue
		}
		s.Tell(notice.Note(text+". To see both values", notice.Run(ConflictCommand(c, "conflicts")...)))
	}
}

// ConflictCommand appends the column family and the key of a conflict to the words of a command, as
// in "conflicts --cf users jo".
func ConflictCommand(c syncer.Conflict, words ...string) []string {
	if c.Family != "" {
		words = append(words, "--cf", c.Family)
	}
	if strings.HasPrefix(c.Key, "-") {
		words = append(words, "--")
	}
	return append(words, c.Key)
}

// describeWrite describes one side of a conflict, as in "a delete by ann (2026-01-31 08:00:00)".
func describeWrite(side syncer.Side) string {
	text := "a write"
	if side.Deleted {
		text = "a delete"
	}
	if side.Author != "" {
		text += " by " + side.Author
	}
	if !side.Time.IsZero() {
		text += fmt.Sprintf(" (%s)", side.Time.Local().Format(time.DateTime))
	}
	return text
}

// TryInfix is part of the name of the directory in which try keeps its private copy of a database.
// For app.kv, that is app.kv.try- followed by a number.
const TryInfix = ".try-"

// JobResultPrefix begins the message of a commit that records the result of a job.
const JobResultPrefix = "work: "

// IsJobResult reports whether a worker made a commit to take a job off the queue. Only the message of the commit records that.
func IsJobResult(c engine.Commit) bool {
	outcome, ok := strings.CutPrefix(c.Message, JobResultPrefix)
	return ok && (outcome == "done" || strings.HasPrefix(outcome, "failed: "))
}
