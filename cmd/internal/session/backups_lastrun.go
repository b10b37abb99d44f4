package session

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kvsh/engine/vfs"
)

// If the database has not changed, "snapshot save DIR" saves nothing. It notes the run in the hidden file
// .NAME.last-run instead, so that monitoring can tell an idle database from a backup job that has stopped. The file has one
// line for each database of that name: the database (source and place), the state that was found unchanged (revision and
// stamp), and when (RFC 3339). The modification time of the snapshot would not do, because copying a file changes it.

func (b *Backup) lastRunFile() string {
	return filepath.Join(filepath.Dir(b.Path), "."+b.Name+".last-run")
}

// databasePrefix and state return the beginnings of a line: up to the database, and up to the time.
func (b *Backup) databasePrefix() string { return fmt.Sprintf("%s %s ", b.Source, b.Place) }

func (b *Backup) statePrefix() string {
	return fmt.Sprintf("%s%d %d ", b.databasePrefix(), b.Rev, uint64(b.Stamp))
}

// recordedRuns returns the lines of the file, which need not exist.
func (b *Backup) recordedRuns() []string {
	text, _ := vfs.ReadFrom(vfs.OS, b.lastRunFile(), 0)
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

// RecordRun records that the backup still had the newest state of its database at a time.
func (b *Backup) RecordRun(now time.Time) error {
	lines := slices.DeleteFunc(b.recordedRuns(), func(line string) bool { return strings.HasPrefix(line, b.databasePrefix()) })
	lines = append(lines, b.statePrefix()+now.UTC().Format(time.RFC3339Nano))
	path := b.lastRunFile()
	temp := path + ".new"
	if err := os.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) // every reader of the snapshot needs it
	if err != nil {
		return err
	}
	_, err = f.WriteString(strings.Join(lines, "\n") + "\n")
	if err := vfs.Finish(vfs.NewFile(f), err); err != nil {
		return err
	}
	return os.Rename(temp, path)
}

// LastRun returns the last time at which the backup is known to have had the newest state of its database.
func (b *Backup) LastRun() time.Time {
	if b.Name == "" {
		return b.Created
	}
	for _, line := range b.recordedRuns() {
		text, ok := strings.CutPrefix(line, b.statePrefix())
		noted, err := time.Parse(time.RFC3339Nano, text)
		if ok && err == nil && noted.After(b.Created) {
			return noted
		}
	}
	return b.Created
}
