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

// After a crash, recovery removes the bytes of an unfinished commit from the log. It keeps them in
// quarantine, so that the user can still look at them. Quarantine creates a file that is named
// after the source and the offset, such as quarantine/00000000000000000001.68, and appends a line
// of explanation to repair.log.

const (
	// QuarantineDir keeps the bytes that recovery removes from the log, one file for each removal.
	// It also keeps the tables that QuarantineFile moves there.
	QuarantineDir = "quarantine"

	// RepairLog has a line for each removal. It says when, from where and why the bytes were
	// removed, and which file in QuarantineDir has them.
	RepairLog = "repair.log"
)

// Quarantine saves data, the bytes at the given offset of a file of the database, to a new file in
// QuarantineDir, and appends a line to RepairLog. Both are durable when it returns. Only then may
// the caller remove the bytes from the original file.
func Quarantine(dir *vfs.Dir, file string, offset int64, data []byte, reason string, now time.Time) error {
	if err := dir.Mkdir(QuarantineDir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	// The same offset may be cut more than once. Later files get the suffixes .2, .3 and so on.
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

	return logRemoval(dir, name, file, offset, int64(len(data)), reason, now)
}

// QuarantineFile moves a whole file of the database to QuarantineDir, where it keeps its name, and
// appends a line to RepairLog. Both are durable when it returns.
func QuarantineFile(dir *vfs.Dir, file, reason string, now time.Time) error {
	info, err := dir.Stat(file)
	if err != nil {
		return err
	}
	if err := MakeFolders(dir, QuarantineDir); err != nil {
		return err
	}

	name := QuarantineDir + "/" + filepath.Base(file)
	if err := dir.Rename(file, name); err != nil {
		return err
	}
	if err := dir.SyncDir(QuarantineDir); err != nil {
		return err
	}
	return logRemoval(dir, name, file, 0, info.Size(), reason, now)
}

// CopyQuarantined durably copies some files of QuarantineDir to another database, together with the
// RepairLog that describes them.
func CopyQuarantined(from, to *vfs.Dir, files []string) error {
	if len(files) == 0 {
		return nil
	}
	if err := MakeFolders(to, QuarantineDir); err != nil {
		return err
	}
	for _, file := range append(slices.Clip(files), RepairLog) {
		content, err := vfs.ReadFrom(from, file, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue // The user has deleted it.
		}
		if err != nil {
			return err
		}
		if err := vfs.Replace(to, file, content); err != nil {
			return err
		}
	}
	return errors.Join(to.SyncDir(QuarantineDir), to.SyncDir("."))
}

// LogDiscarded is like Quarantine for bytes that are not worth keeping. It writes only the line.
func LogDiscarded(dir *vfs.Dir, file string, offset int64, data []byte, reason string, now time.Time) error {
	return logRemoval(dir, "discarded", file, offset, int64(len(data)), reason, now)
}

// logRemoval appends a durable line to RepairLog. keptAs is the path of the quarantined file, or
// "discarded". readRepairLog parses the line, which looks like this:
//
//	2027-01-04T11:51:40Z quarantine/00000000000000000001.68: 127 bytes from byte 68 of log/00000000000000000001: REASON
func logRemoval(dir *vfs.Dir, keptAs, file string, offset, size int64, reason string, now time.Time) error {
	err := appendLine(dir, RepairLog, fmt.Sprintf("%s %s: %d bytes from byte %d of %s: %s",
		now.UTC().Format(time.RFC3339), keptAs, size, offset, file, strings.ReplaceAll(reason, "\n", " ")))
	if err != nil {
		return err
	}
	return dir.SyncDir(".")
}

// A QuarantinedFile is a file in QuarantineDir. Only Name is set if RepairLog has no line about it.
type QuarantinedFile struct {
	Name string    // path below the database
	Time time.Time // when Quarantine wrote it
	Note string    // the reason that was passed to Quarantine

	// LastCutFrom is the file that the bytes came from. It is empty if that file was cut again later.
	LastCutFrom string
}

// ListQuarantine returns the files in QuarantineDir, the oldest first.
func ListQuarantine(dir *vfs.Dir) (files []QuarantinedFile, err error) {
	entries, err := dir.ReadDir(QuarantineDir)
	if err != nil || len(entries) == 0 {
		return nil, err
	}

	logged := readRepairLog(dir)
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

// readRepairLog returns what RepairLog says about each file, by its name. A name can be used again
// once its file was deleted, so the last line about it counts.
func readRepairLog(dir *vfs.Dir) map[string]QuarantinedFile {
	// Ignore errors, because the quarantined files can be listed without their descriptions.
	text, _ := ReadFile(dir, RepairLog)
	logged := make(map[string]QuarantinedFile)
	hasLaterCut := make(map[string]bool)

	// Go from the newest line to the oldest. Each has the form "TIME NAME: ... of SOURCE: NOTE".
	for _, line := range slices.Backward(strings.Split(string(text), "\n")) {
		parts := strings.SplitN(line, ": ", 3)
		if len(parts) < 3 {
			continue
		}
		when, name, _ := strings.Cut(parts[0], " ")
		_, source, _ := strings.Cut(parts[1], " of ")

		file := QuarantinedFile{Note: parts[2]}
		file.Time, _ = time.Parse(time.RFC3339, when)
		if !hasLaterCut[source] {
			file.LastCutFrom = source
		}
		hasLaterCut[source] = true
		if _, isReused := logged[name]; !isReused {
			logged[name] = file
		}
	}
	return logged
}

// appendLine appends a line to a text file, which it creates if necessary, and syncs the file.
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
