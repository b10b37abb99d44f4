// Package traces recognizes what try, work and sync leave behind, for the commands that come across it.
package traces

import (
	"context"
	"fmt"
	"strings"
	"time"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/syncer"
)

// NoteConflicts tells the user about the unresolved conflicts of a key, after show or history.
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

// ConflictCommand returns the words of a command that has the key of a conflict as its operand.
func ConflictCommand(c syncer.Conflict, words ...string) []string {
	if c.Family != "" {
		words = append(words, "--cf", c.Family)
	}
	if strings.HasPrefix(c.Key, "-") {
		words = append(words, "--")
	}
	return append(words, c.Key)
}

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

// TryInfix follows the name of the database in the name of the directory that holds a private copy.
const TryInfix = ".try-"

// JobResultPrefix begins the message of a commit that records the result of a job.
const JobResultPrefix = "work: "

// IsJobResult reports whether a worker made a commit to take a job off the queue. Only the message of the commit records that.
func IsJobResult(c engine.Commit) bool {
	outcome, ok := strings.CutPrefix(c.Message, JobResultPrefix)
	return ok && (outcome == "done" || strings.HasPrefix(outcome, "failed: "))
}
