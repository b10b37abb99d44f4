package manifest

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

const (
	// QuarantineDir keeps the bytes that recovery removes from the log, one file for each removal.
	QuarantineDir = "quarantine"

	// RepairLog has a line for each file in QuarantineDir. It says when, from where and why the
	// bytes were removed.
	RepairLog = "repair.log"
)

// Quarantine writes bytes of a database file to a new file in QuarantineDir, and a line to
// RepairLog. Both are durable when it returns. The caller then removes the bytes from the file.
func Quarantine(dir *vfs.Dir, file string, offset int64, data []byte, reason string, now time.Time) error {
	if err := dir.Mkdir(QuarantineDir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	base := fmt.Sprintf("%s/%s.%d", QuarantineDir, filepath.Base(file), offset)
	name := base
	f, err := dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	for i := 2; errors.Is(err, fs.ErrExist); i++ {
		name = fmt.Sprintf("%s.%d", base, i)
		f, err = dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	}
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	if err = vfs.Finish(f, err); err != nil {
		return err
	}
	if err := dir.SyncDir(QuarantineDir); err != nil {
		return err
	}

	err = appendLine(dir, RepairLog, fmt.Sprintf("%s %s: %d bytes from byte %d of %s: %s",
		now.UTC().Format(time.RFC3339), name, len(data), offset, file, strings.ReplaceAll(reason, "\n", " ")))
	if err != nil {
		return err
	}
	return dir.SyncDir(".")
}

// A QuarantinedFile is a file in QuarantineDir. Time and Note are zero if RepairLog has no line about it.
type QuarantinedFile struct {
	Name string    // path below the database
	Time time.Time // when Quarantine wrote it
	Note string    // the reason that was passed to Quarantine
}

// ListQuarantine returns the files in QuarantineDir, the oldest first.
func ListQuarantine(dir *vfs.Dir) (files []QuarantinedFile, err error) {
	entries, err := dir.ReadDir(QuarantineDir)
	if err != nil || len(entries) == 0 {
		return nil, err
	}

	text, _ := ReadFile(dir, RepairLog) // the files can be read without it
	logged := make(map[string]QuarantinedFile)
	for line := range strings.Lines(string(text)) {
		parts := strings.SplitN(strings.TrimSuffix(line, "\n"), ": ", 3)
		if len(parts) < 3 {
			continue
		}
		when, name, _ := strings.Cut(parts[0], " ")
		moved, _ := time.Parse(time.RFC3339, when)
		logged[name] = QuarantinedFile{Time: moved, Note: parts[2]}
	}

	for _, e := range entries {
		if !e.Type().IsRegular() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		name := QuarantineDir + "/" + e.Name()
		file := logged[name]
		file.Name = name
		files = append(files, file)
	}
	slices.SortStableFunc(files, func(a, b QuarantinedFile) int { return a.Time.Compare(b.Time) })
	return files, nil
}

// appendLine appends a line to a text file.
func appendLine(dir *vfs.Dir, name, line string) error {
	f, err := dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|vfs.NoFollow, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.WriteAt([]byte(line+"\n"), info.Size())
	}
	return vfs.Finish(f, err)
}
