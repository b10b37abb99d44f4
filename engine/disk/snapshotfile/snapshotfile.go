// Package snapshotfile opens, describes and writes the file of a snapshot.
//
// A snapshot is a backup in one file: a table (see package table) with the state of a database at
// one revision, its settings, and optionally its history. There are three ways to write one:
//
//	Save         writes a table to a file
//	SaveStream   writes any bytes to a file, such as a compressed or encrypted table
//	WriteStream  writes a table to an io.Writer
//
// Save and SaveStream write under a temporary name, and rename the file once it is synced and
// verified. So a crash does not leave a partial snapshot under the final name.
//
// Other programs should not use this package.
package snapshotfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// Info describes a snapshot.
type Info struct {
	Path    string
	Source  string         // which copy of which database was saved, see local.DB.Source
	Place   manifest.Place // identifies the directory of that database; zero if unknown
	Rev     engine.Rev     // the revision whose state was saved
	Stamp   engine.Stamp   // the commit timestamp of Rev; 0 if there was no commit
	Created time.Time
	Keys    int64 // excludes the reserved families, such as sync metadata
	Size    int64 // size of the file

	Provenance manifest.Provenance // lets kvsh tell which backups belong to the same database
	History    manifest.History    // zero unless the snapshot is from local.DB.WriteSnapshotWithHistory
}

// describeTable returns the Info of a snapshot, given the properties of its table. It reads no
// keys, so Info.Keys includes the keys of the reserved families.
func describeTable(path string, i *table.Info) Info {
	of := manifest.Identity{ID: i.Database, Copy: i.Copy}
	settings, _ := manifest.DecodeSettings(i.Settings) // Open has checked them

	return Info{
		Path: path, Source: of.Source(), Place: manifest.PlaceIn(settings), Rev: i.SnapshotRev, Stamp: i.SnapshotStamp, Created: time.UnixMilli(i.Created).UTC(),
		Keys: int64(i.Entries), Size: i.Size,
		Provenance: manifest.ProvenanceIn(settings), History: historyOf(i),
	}
}

// Describe returns the Info of an open snapshot.
func Describe(path string, t *table.Table) Info {
	info := describeTable(path, &t.Info)
	info.Keys = t.UserKeys(context.Background())
	return info
}

// ErrNoSnapshot says that a file is neither a database nor a snapshot, not even a damaged one.
var ErrNoSnapshot = errors.New("not a database or snapshot")

// Open opens a snapshot file. It returns ErrNoSnapshot if neither the beginning
// nor the end of the file looks like a snapshot.
func Open(fsys vfs.FS, path string) (*table.Table, error) {
	name := filepath.Base(path)
	if err := checkLooksLikeTable(fsys, path); err != nil {
		return nil, err
	}
	t, err := table.Open(fsys, ospath.ResolveLinks(path), name, table.Assigned{})
	if err != nil {
		return nil, err
	}
	if err := checkSnapshot(t); err != nil {
		t.Release()
		return nil, err
	}
	return t, nil
}

// checkSnapshot returns an error if a table does not have the properties of a snapshot.
func checkSnapshot(t *table.Table) error {
	i := t.Info
	_, bad := manifest.DecodeSettings(i.Settings)
	switch {
	case i.Kind != table.KindSnapshot:
		return fmt.Errorf("%s: %w", t.Name, ErrNoSnapshot)
	case bad != nil:
		return t.Corrupt(t.PropOff, bad.Error())
	case i.Entries > 0 && (i.MaxRev > i.SnapshotRev || i.MaxStamp > i.SnapshotStamp),
		i.Keys != i.Entries || i.Deletes != 0:
		// A state has one version of each key, no tombstones, and nothing newer than the snapshot.
		return t.Corrupt(t.PropOff, "it has versions of other revisions than it should")
	}
	return nil
}

// checkLooksLikeTable returns ErrNoSnapshot unless a file begins or ends like a table, or its parity
// rebuilds it as one.
func checkLooksLikeTable(fsys vfs.FS, path string) error {
	f, err := vfs.Zeroing{FS: fsys}.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}

	advice := ""
	if info.Mode().IsRegular() {
		if isTable, err := hasTableMagic(f, info.Size()); err != nil || isTable {
			return err
		}
		// In a small snapshot, one sector has both the header and the footer.
		if isTable, _ := table.Rebuild(context.Background(), &vfs.Patched{FS: fsys}, path); isTable {
			return nil
		}
		advice = encodingAdvice(f)
	}
	return fmt.Errorf("%s: %w%s", filepath.Base(path), ErrNoSnapshot, advice)
}

// encodingAdvice recognizes a file that is compressed or encrypted, as kvsh snapshot save may write
// it. This package cannot read such a file, so the result is advice to append to the error. For any
// other file, the result is "".
func encodingAdvice(f io.ReaderAt) string {
	head := make([]byte, 32)
	n, _ := f.ReadAt(head, 0) // the file may be shorter
	switch {
	case bytes.HasPrefix(head[:n], []byte("\x1f\x8b")):
		return ": it is compressed with gzip; decompress it first"
	case bytes.HasPrefix(head[:n], []byte("age-encryption.org/")):
		return ": it is encrypted with age; decrypt it first"
	}
	return ""
}

// hasTableMagic reports whether a file begins with table.Magic or ends like a table. Either is
// enough, so that a snapshot with one damaged end is still recognized as a snapshot.
func hasTableMagic(f io.ReaderAt, size int64) (bool, error) {
	var b [8]byte
	if size > 0 && size < int64(len(b)) { // the file may be cut inside the magic
		_, err := io.ReadFull(io.NewSectionReader(f, 0, size), b[:size])
		return string(b[:size]) == table.Magic[:size], err
	}

	if _, err := f.ReadAt(b[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return string(b[:]) == table.Magic || table.EndsLikeTable(io.NewSectionReader(f, 0, size)), nil
}

// ManifestOf returns the manifest of a database that only has the table of a snapshot. Its history
// begins after the snapshot. The caller sets the identity.
func ManifestOf(i *table.Info) *manifest.Manifest {
	settings, _ := manifest.DecodeSettings(i.Settings) // Open has checked them
	man := &manifest.Manifest{
		Generation:   1,
		Flushed:      log.Position{Rev: i.SnapshotRev, NoSum: true, Stamp: i.SnapshotStamp},
		HistoryFrom:  i.SnapshotRev + 1,
		HistoryStamp: i.SnapshotStamp,
		Settings:     settings,
		Tables:       []manifest.TableLine{manifest.LineOf(i, 1)},
	}

	// Keep only the settings that may pass to a copy. Releases up to 1.9.0 also saved the dead
	// range (a range of deleted keys that scans skip), whose bounds may name a deleted key.
	man.Settings = man.SettingsFor(manifest.InSnapshot | manifest.InReplica)

	// The gaps that a repair has left, and the erasures of the command forget, describe the
	// history, which this database lacks.
	if i.HasHistory() {
		man.SetGaps(nil)
		man.SetErasures(nil)
	}
	return man
}

// NewCopy returns the manifest of a new copy of the database in a snapshot. The copy has the same
// database ID, but a copy ID of its own. tables is the result of unpack.State, or nil.
func NewCopy(snapshot *table.Table, tables []manifest.TableLine, now time.Time) *manifest.Manifest {
	man := ManifestOf(&snapshot.Info)
	man.Tables = tables
	man.Ident = manifest.NewIdentity(now)
	man.Ident.ID = snapshot.Info.Database
	return man
}

// Save writes a table to a new file at path. fill adds the versions, and verify reads the file back.
// The file gets its name only after it was synced and verified. If path exists by then, Save returns
// engine.ErrExists.
func Save(fsys vfs.FS, path string, o table.Options, fill func(*table.Writer) error, verify func(fsys vfs.FS, path string) error) error {
	dir, name := vfs.At(fsys, ospath.Dir(path)), filepath.Base(path)
	f, temp, cleanUp, err := createTemporary(dir, name)
	if err != nil {
		return err
	}
	defer cleanUp()

	w := table.NewWriterOn(dir, temp, f, o)
	defer w.Discard()
	if err := fill(w); err != nil {
		return err
	}
	if _, err := w.Finish(); err != nil {
		return err
	}

	if err := verify(dir, w.Path); err != nil {
		return err
	}
	return moveNew(dir, w.Path, name)
}

// SaveStream is Save for a snapshot that is encoded on its way to the disk, for example compressed.
// write writes the content. database is the path of the saved database. If root runs SaveStream,
// the file is given to the owner of that directory.
func SaveStream(path, database string, write func(io.Writer) error, verify func(path string) error) error {
	folder, name := vfs.At(vfs.OS, ospath.Dir(path)), filepath.Base(path)
	f, temp, cleanUp, err := createTemporary(folder, name)
	if err != nil {
		return err
	}
	defer cleanUp()
	if info, err := os.Stat(database); err == nil {
		vfs.GiveTo(f, info)
	}

	if err := vfs.Finish(f, write(&eagerWriter{f: f})); err != nil {
		return err
	}
	if err := verify(folder.SystemPath(temp)); err != nil {
		return err
	}
	return moveNew(folder, temp, name)
}

// WriteStream writes a table to the writer that begin returns. fill adds the versions. The Info that begin receives lacks the
// counts and sizes, which are not known yet.
func WriteStream(o table.Options, begin func(Info) (io.Writer, error), fill func(*table.Writer) error) (Info, error) {
	known := o.Info()
	out, err := begin(describeTable("", &known))
	if err != nil {
		return Info{}, err
	}

	w := table.NewWriterOn(nil, "", streamFile{Writer: out}, o)
	defer w.Abort()
	if err := fill(w); err != nil {
		return Info{}, err
	}
	written, err := w.Complete()
	info := describeTable("", &written)
	// Leave out the keys of the reserved families, as Describe does.
	info.Keys -= w.Reserved()
	return info, err
}

// A streamFile is a File that can only be written from beginning to end.
type streamFile struct {
	vfs.File // nil: all other methods panic
	io.Writer
}

func (f streamFile) Write(p []byte) (int, error) { return f.Writer.Write(p) }

func (f streamFile) Close() error { return nil }

// createTemporary creates the file NAME.XXXXXXXX.tmp, which is going to be renamed to name. The
// caller must call cleanUp, which removes the file unless it has been renamed.
//
// Until then, this process holds a lock on the empty file NAME.XXXXXXXX.lock.tmp. The lock tells
// others that the temporary file is in use, and was not left by a killed process. The file itself
// is not locked, because SMB does not allow a locked file to be read back through another
// descriptor; see flock(2).
func createTemporary(dir *vfs.Dir, name string) (f vfs.File, temp string, cleanUp func(), err error) {
	if err := dir.Hold(); err != nil {
		return nil, "", nil, err
	}

	stem := fmt.Sprintf("%s.%08x", name, rand.Uint32())
	temp, lockName := stem+".tmp", stem+".lock.tmp"
	const createNew = os.O_RDWR | os.O_CREATE | os.O_EXCL
	lock, err := dir.OpenFile(lockName, createNew, 0o600)
	if err != nil {
		dir.Release()
		return nil, "", nil, err
	}
	// Ignore a failure. Where locks do not work, no other process can take the lock either, so none
	// will conclude that the file is abandoned.
	_, _ = lock.Lock(false)
	cleanUp = func() {
		_ = dir.Remove(temp) // fails if the file was renamed
		lock.Close()
		_ = dir.Remove(lockName)
		dir.Release()
	}

	f, err = dir.OpenFile(temp, createNew, 0o600)
	if err != nil {
		cleanUp()
		return nil, "", nil, err
	}
	return f, temp, cleanUp, nil
}

// An eagerWriter sends a file to the disk while it is being written, as a table.Writer does, so that Sync has little left to do.
type eagerWriter struct {
	f             vfs.File
	written, sent int64 // bytes written to f, and how many of them were passed to StartWrite
}

func (w *eagerWriter) Write(p []byte) (int, error) {
	const batchSize = 8 << 20
	n, err := w.f.Write(p)
	w.written += int64(n)
	if starter, ok := w.f.(vfs.WriteStarter); ok && w.written-w.sent >= batchSize {
		starter.StartWrite(w.sent, w.written-w.sent)
		w.sent = w.written
	}
	return n, err
}

// historyOf returns Info.History for the table of a snapshot.
func historyOf(i *table.Info) manifest.History {
	if !i.HasHistory() {
		return manifest.History{}
	}
	return unpack.SavedManifest(i).History()
}
