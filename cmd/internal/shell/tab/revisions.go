package tab

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/show/changes"
	"kvsh/engine"
	"kvsh/engine/repair"
	"kvsh/format"
	"kvsh/format/words"
	"kvsh/repl"
)

// Tab offers the newest revisions, at most revisionsShown. To find visible revisions that begin
// with the typed digits, it reads up to revisionsRead.
const (
	revisionsShown = 10
	revisionsRead  = 1000
)

// completeRevisions completes a revision, which is the number of a commit. It offers the newest
// revisions, each with its time and a summary as the note.
func completeRevisions(s *session.Session, word string) lookup {
	if dbpath.IsSnapshot(s.Path()) {
		// Its log would have to be unpacked, which is too slow for Tab.
		return nil
	}
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil || dbpath.IsMemory(s.Path()) {
		return nil
	}

	// In a range REV..REV, only the end is completed.
	rangeStart, digits := cutAfterLast(word, "..")
	find := func(ctx context.Context) (found repl.Completion) {
		newest, err := dbconn.NewestRev(ctx, store)
		if err != nil || newest == 0 {
			return found
		}
		found.Candidates = recentRevisions(ctx, s, newest, digits)
		found.Greatest = divergingRevision(digits, found.Candidates)
		return found
	}
	return prepend(rangeStart, find)
}

// recentRevisions returns the latest revisions that begin with digits, newest first.
func recentRevisions(ctx context.Context, s *session.Session, newest engine.Rev, digits string) []repl.Candidate {
	var found []repl.Candidate
	now := time.Now()

	// Skipped revisions must not use up the limit, so after a fork, read another range before it.
	for hasMore := newest > 0; hasMore; {
		from := newest - min(revisionsRead, newest) + 1
		hasMore = false
		_ = changes.EachVisibleCommit(ctx, s, from, newest, func(r *repair.Record) error {
			if r.Skipped > 0 {
				newest = r.Previous()
				hasMore = newest > 0
				return query.ErrEnough
			}
			text := strconv.FormatUint(uint64(r.Rev), 10)
			if r.Bad == "" && strings.HasPrefix(text, digits) {
				found = append(found, repl.Candidate{Text: text, Note: revisionNote(r, now)})
			}
			if len(found) == revisionsShown {
				return query.ErrEnough
			}
			return ctx.Err()
		})
	}
	return found
}

// divergingRevision returns the value for repl.Completion.Greatest that keeps Tab from inserting
// digits that only the newest revisions share. For example, 280 to 289 share 28, but the user may
// want revision 150, and 28 is itself an old revision.
//
// The result is an older revision that begins with word, but not with those further digits. It is
// "" if the offered revisions share no further digits.
func divergingRevision(word string, offered []repl.Candidate) string {
	texts := candidateTexts(offered)
	switch {
	case len(texts) < 2 || words.Shared(texts) == word:
		return ""
	case word != "":
		return word
	}

	// Go just below the first digit of the newest revision: 289 is rounded to 200, which gives 199.
	newest := texts[0]
	rounded, _ := strconv.ParseUint(newest[:1]+strings.Repeat("0", len(newest)-1), 10, 64)
	return strconv.FormatUint(rounded-1, 10)
}

// noteWidth is the most columns that a key or a message takes in the note of a candidate.
const noteWidth = 24

// revisionNote returns the time of a transaction, and its message or first change.
func revisionNote(r *repair.Record, now time.Time) string {
	t := r.Stamp.Time()
	note := t.Local().Format(time.DateTime)
	age := now.Sub(t)
	if age < 24*time.Hour {
		note = t.Local().Format(time.TimeOnly)
		if age >= time.Second {
			note += ", " + format.HumanAge(now, t) + " ago"
		}
	}
	return note + ", " + commitSummary(r)
}

// commitSummary returns the start of the message of a commit, or else its first change.
func commitSummary(r *repair.Record) string {
	if message, _ := session.SplitMessage(r.Message); message != "" {
		firstLine, _, _ := strings.Cut(message, "\n")
		return format.Cut(format.Safe(firstLine), noteWidth)
	}
	if len(r.Writes) == 0 {
		// The record of a bulk import does not list its writes.
		return "import"
	}

	first := r.Writes[0]
	key, _ := format.Brief(format.Column{Name: "key", Kind: format.Bytes}, []byte(first.Key), noteWidth)
	summary := changes.OpName(first.Delete) + " " + key
	if len(r.Writes) > 1 {
		summary += fmt.Sprintf(" and %d more", len(r.Writes)-1)
	}
	return summary
}
