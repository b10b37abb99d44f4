package cmdline

import (
	"context"
	"fmt"
	"strings"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/importer/datafile"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
)

// maxComparedKeys limits how many keys SuggestSimilarKey reads.
const maxComparedKeys = 10_000

// SuggestSimilarKey wraps err, the error about a missing key, with a hint that names the key that
// was probably meant. typed holds the operands that were given as keys, at least one. The result is
// nil, not err, if there is no hint.
//
// It searches only if the results go to a terminal. A data file whose keys are row numbers always
// gets a hint that says so.
func SuggestSimilarKey(s *session.Session, tx engine.Tx, typed []string, err error) error {
	if datafile.Is(s.Path()) && hasKey(tx, datafile.FirstRow) {
		return &exit.Error{Err: err, Hint: rowNumberHint(s.Path(), typed[0])}
	}
	if !s.OutTerminal || s.Redirected {
		return nil
	}

	key, ok := similarKey(tx, typed)
	if !ok {
		return nil
	}
	return &exit.Error{Err: err, Hint: notice.Hint(fmt.Sprintf("did you mean %s?", quote.Word(key)))}
}

// rowNumberHint explains how to look for a value in the data file at path, whose keys are row
// numbers.
func rowNumberHint(path, value string) notice.Notice {
	text := "the key of a table is its row number, such as " + datafile.FirstRow + "; to find a row by a column"
	ways := []notice.Command{notice.Run("list", "-v", "--where", "COLUMN="+value)}
	if asMap, ok := datafile.MapImportCommand(path); ok {
		ways = append(ways, asMap.WithLabel("if the file is one object, import it to make each field a key"))
	}
	return notice.Note(text, ways...)
}

// similarKey looks for a key that equals the typed words, joined by spaces and without curly quotes
// around them. The key may differ in case, or have the leading zeros that import --number adds.
func similarKey(tx engine.Tx, typed []string) (key string, ok bool) {
	text := strings.Trim(strings.Join(typed, " "), curlyQuotes)

	// Pad the number at the end to the width of a row number: row:7 becomes row:000000007.
	prefix := strings.TrimRight(text, "0123456789")
	digits := text[len(prefix):]
	zeros := strings.Repeat("0", max(len(datafile.FirstRow)-len(digits), 0))
	numbered := prefix + zeros + digits
	if hasKey(tx, numbered) {
		return numbered, true
	}

	for e, err := range tx.Scan(engine.Range{KeysOnly: true, Limit: maxComparedKeys}) {
		if err == nil && strings.EqualFold(e.Key, text) {
			return e.Key, true
		}
	}
	return "", false
}

func hasKey(tx engine.Tx, key string) bool {
	_, err := tx.Get(key)
	return err == nil
}

// SuggestDeletedKey wraps err, the error about a missing key, with a hint that shows how to undo
// the deletion of the key. The result is nil, not err, unless the newest version of the key is a
// deletion and the results go to a terminal.
//
// If it needs the history in a script whose lines share a commit, it returns dbconn.ErrLeavesGroup,
// so that the line runs again after that commit.
func SuggestDeletedKey(ctx context.Context, s *session.Session, key string, err error) error {
	if !s.OutTerminal || s.Redirected {
		return nil
	}
	if dbpath.IsSnapshot(s.Path()) {
		// A snapshot has no undo, and a hint is not worth unpacking its history.
		return nil
	}

	// The history has only committed versions.
	if err := s.DB.LeaveGroup(); err != nil {
		return err
	}

	// Only the newest version matters.
	for v, versionErr := range s.DB.Reader().Versions(ctx, s.Settings.Family, key) {
		if versionErr != nil || !v.Deleted {
			break
		}
		text := fmt.Sprintf("it was deleted %s; to get it back", times.Ago(time.Now(), v.Stamp.Time()))
		return &exit.Error{Err: err, Hint: notice.Hint(text, s.UndoKey(key)...)}
	}
	return nil
}
