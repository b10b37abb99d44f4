package session

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/remote"
	"kvsh/engine/local"
	"kvsh/format"
	"kvsh/format/secret"
)

// A secret is a value that is stored encrypted. Encrypting a key's value, or changing the
// encryption key, does not alter the earlier versions in the history, so they may still expose it.
// This file finds such versions, and tells the user how to erase them with the command forget.

// NotePlainVersions tells the user which of the keys, which have just become secrets, still have plain text in their history.
func (s *Session) NotePlainVersions(ctx context.Context, keys []dbconn.QueuedKey) {
	s.NoteExposedVersions(ctx, notice.LevelAlert, keys, "in plain text", func(value []byte) bool { return !secret.Is(value) })
}

// maxNamedKeys limits the keys in the commands that NoteExposedVersions prints.
const maxNamedKeys = 1000

// NoteExposedVersions finds the keys that have a version for which isExposed is true, and prints
// the commands that erase their earlier values, one for each column family. how completes the
// message "the history still has KEY", as in "in plain text".
func (s *Session) NoteExposedVersions(ctx context.Context, level notice.Level, keys []dbconn.QueuedKey, how string, isExposed func(value []byte) bool) {
	if s.DB.Reader() == nil || len(keys) == 0 {
		return
	}
	exposed := keysWithVersion(ctx, s.DB.Reader(), keys, isExposed)
	if len(exposed) == 0 {
		return
	}

	text := fmt.Sprintf("the history still has %s %s; to erase the earlier values", quote.Word(exposed[0].Key), how)
	if len(exposed) > 1 {
		text = fmt.Sprintf("the history still has %s %s; to erase the earlier values", format.Plural(int64(len(exposed)), "key"), how)
	}
	if len(exposed) > maxNamedKeys {
		exposed = exposed[:maxNamedKeys]
		text += fmt.Sprintf(" of the first %d", maxNamedKeys)
	}

	byFamily := make(map[string][]string)
	for _, k := range exposed {
		byFamily[k.Family] = append(byFamily[k.Family], k.Key)
	}
	var commands []notice.Command
	for _, family := range slices.Sorted(maps.Keys(byFamily)) {
		commands = append(commands, s.ForgetEarlierCommand(family, byFamily[family]))
	}
	s.Tell(notice.Notice{Level: level, Text: text, Commands: commands})
}

// ForgetEarlierCommand returns the command that erases the earlier values of some keys, and keeps their current values.
func (s *Session) ForgetEarlierCommand(family string, keys []string) notice.Command {
	return s.CommandIn(family, []string{"forget", "--keep-current"}, keys...)
}

// keysWithVersion returns the keys that have a matching value in their history.
func keysWithVersion(ctx context.Context, store dbconn.Reader, keys []dbconn.QueuedKey, matches func(value []byte) bool) (found []dbconn.QueuedKey) {
	isFound := func(i int) bool { return hasVersion(ctx, store, keys[i], matches) }

	// A server can check all keys in one call. If that fails, check each key alone, so that damage
	// to one does not hide the others.
	if server, ok := store.(remote.Store); ok {
		names := make([][2]string, len(keys))
		for i, k := range keys {
			names[i] = [2]string{k.Family, k.Key}
		}
		had, err := server.HadValue(ctx, names, matches)
		if err == nil {
			isFound = func(i int) bool { return had[i] }
		}
	}

	for i, k := range keys {
		if isFound(i) {
			found = append(found, k)
		}
	}
	return found
}

// hasVersion reports whether any readable version of a key has a matching value.
func hasVersion(ctx context.Context, store dbconn.Reader, k dbconn.QueuedKey, matches func(value []byte) bool) bool {
	versions := store.Versions
	if db, ok := store.(*local.DB); ok {
		versions = db.StoredVersions // includes those that are older than the history, but not yet erased
	}
	for v, err := range versions(ctx, k.Family, k.Key) {
		if err == nil && !v.Deleted && matches(v.Value) {
			return true
		}
	}
	return false
}

// MentionsSecret reports whether --secret occurs in a command line, which may then contain the
// plain text of a secret. Such a line is normally neither repeated nor stored.
func MentionsSecret(line string) bool { return strings.Contains(line, "--secret") }
