// Package manifest knows which files belong to a database. MANIFEST lists the tables that are in
// use. The package also checks who owns the files, and has the lock that writers take.
//
// Other programs should not use this package.
package manifest

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// MANIFEST has the identity of the database, its settings, the list of the tables in use, and the
// newest revision that is in them. MANIFEST.copy has the same content, so that damage to one of the
// two files loses nothing. If they differ, the newer one that is intact is valid.
//
// A change normally replaces MANIFEST.copy first. The change is then in effect, even if the process
// crashes before it replaces MANIFEST: the next writer makes both files equal again. Files that
// only the old manifest lists are removed after both are replaced.
const (
	File     = "MANIFEST"
	CopyFile = "MANIFEST.copy"
)

// A Manifest is the content of MANIFEST. Several goroutines may read it, so never change it:
// change a clone. format.go explains the fields.
type Manifest struct {
	Ident        Identity
	Generation   uint64       // grows with every change; see Clone
	Flushed      log.Position // the tables have everything up to this revision; Segment and Offset are not set
	HistoryFrom  engine.Rev   // the first revision whose changes are kept; from 1
	HistoryStamp engine.Stamp // of the revision before HistoryFrom
	HistoryBytes int64        // size of the flushed records from HistoryFrom on, and of the tables they ingested
	Settings     []Setting    // the user's non-default settings, and the hidden ones; see settings.go
	Merge        *Merge       // the merge in progress, or nil
	Tables       []TableLine
}

// A Setting is a setting of a database.
type Setting struct{ Name, Value string }

// A Merge says which runs are being merged (In), and into which run (Out). A run is a set of tables
// whose keys do not overlap, and is identified by a number.
type Merge struct {
	Out uint64
	In  []uint64
}

// A TableLine is a line of MANIFEST about a table in use.
type TableLine struct {
	Ref            table.Ref
	Run            uint64     // the sorted run that the table is a part of
	MinRev, MaxRev engine.Rev // the lowest and the highest revision of its versions

	// As assigns a revision, a stamp and an origin to the versions of an ingested table. A large
	// load writes its tables before it commits, so the files lack these. As is zero for all other
	// tables.
	As table.Assigned

	// Lower is the exclusive lower limit of the keys that are read from the table. A merge in
	// progress has moved the keys up to this one to another table. It is empty if none has moved.
	Lower string

	First, Last string // the lowest and the highest internal key
}

// Clone returns a copy that the caller may change, except for the Merge that both point to. Its
// generation is greater by a random amount, so that two manifests that were derived independently
// from the same one are very unlikely to have the same generation.
func (m *Manifest) Clone() *Manifest {
	n := *m
	n.Generation += 1 + uint64(rand.Uint32())
	n.Settings = append([]Setting(nil), m.Settings...)
	n.Tables = append([]TableLine(nil), m.Tables...)
	return &n
}

// Setting returns the value of a setting. If it is not set, it returns def.
func (m *Manifest) Setting(name, def string) string {
	for _, s := range m.Settings {
		if s.Name == name {
			return s.Value
		}
	}
	return def
}

// FirstReadable returns the first revision whose state can be read. It is the revision before the
// first record that is kept, because the tables have that state.
func (m *Manifest) FirstReadable() engine.Rev { return m.HistoryFrom - 1 }

// Read returns the valid manifest. It returns engine.ErrNoDatabase if there is none, and a
// *engine.CorruptError if neither MANIFEST nor MANIFEST.copy is intact.
func Read(dir *vfs.Dir) (*Manifest, error) {
	m, _, err := ReadBoth(dir)
	return m, err
}

// ReadBoth is like Read. If MANIFEST and MANIFEST.copy differ, stale says which of them is missing,
// damaged or outdated, and the next writer must write that file again.
//
// WriteOnFullDisk overwrites the files in turn, so a reader may find each of them half written.
// ReadBoth therefore reports damage only after it has read the same bytes twice in a row.
func ReadBoth(dir *vfs.Dir) (m *Manifest, stale *engine.CorruptError, err error) {
	files := readPair(dir)
	for range maxRereads {
		m, stale, err = files.choose(dir)
		if !errors.Is(err, engine.ErrDamaged) {
			break
		}
		previous := files
		files = readPair(dir)
		if files.equal(previous) {
			break
		}
	}
	return m, stale, err
}

// maxRereads keeps ReadBoth from looping forever on a faulty disk that returns different bytes each time.
const maxRereads = 100

// A pair is the result of reading MANIFEST and then MANIFEST.copy.
type pair struct {
	text, copied       []byte // the contents of MANIFEST and of MANIFEST.copy
	errText, errCopied error  // the errors from reading them
}

func readPair(dir *vfs.Dir) (p pair) {
	p.text, p.errText = ReadFile(dir, File)
	p.copied, p.errCopied = ReadFile(dir, CopyFile)
	p.text, p.copied = withUnixLineEndings(p.text), withUnixLineEndings(p.copied)
	return p
}

// withUnixLineEndings undoes the conversion that Git makes with core.autocrlf. Encode escapes every
// carriage return, so this changes no content.
func withUnixLineEndings(text []byte) []byte {
	if bytes.IndexByte(text, '\r') < 0 {
		return text
	}
	return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
}

func (p pair) equal(other pair) bool {
	return bytes.Equal(p.text, other.text) && bytes.Equal(p.copied, other.copied)
}

// choose decodes both files and picks the valid manifest: the only intact one, or else the one with
// the greater generation. If their identities differ, ownManifest decides. The results are the same
// as for ReadBoth.
func (p pair) choose(dir *vfs.Dir) (m *Manifest, stale *engine.CorruptError, err error) {
	switch {
	case errors.Is(p.errText, fs.ErrNotExist) && errors.Is(p.errCopied, fs.ErrNotExist):
		return nil, nil, engine.ErrNoDatabase
	case p.errText == nil && p.errCopied == nil && bytes.Equal(p.text, p.copied):
		m, err = Decode(File, p.text)
		return m, nil, err
	}

	first, bad, err := intactManifest(File, p.text, p.errText)
	if err != nil {
		return nil, nil, err
	}
	second, badCopy, err := intactManifest(CopyFile, p.copied, p.errCopied)
	switch {
	case err != nil:
		return nil, nil, err
	case bad != nil && badCopy != nil:
		if errors.Is(p.errText, fs.ErrNotExist) {
			// The error about MANIFEST.copy is more useful than "MANIFEST is missing".
			bad = badCopy
		}
		return nil, nil, bad
	case bad != nil:
		return second, bad, nil
	case badCopy != nil:
		return first, badCopy, nil
	case !first.Ident.Is(&second.Ident):
		return ownManifest(dir, first, second)
	case first.Generation < second.Generation:
		return second, &engine.CorruptError{File: File, Reason: "older than " + CopyFile}, nil
	}
	return first, &engine.CorruptError{File: CopyFile, Reason: "older than " + File}, nil
}

// intactManifest decodes one of the two files. err is the result of reading it. If the file is
// missing or damaged, intactManifest returns that as bad and not as an error, because the other
// file may be intact.
func intactManifest(name string, text []byte, err error) (m *Manifest, bad *engine.CorruptError, _ error) {
	if err == nil {
		m, err = Decode(name, text)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &engine.CorruptError{File: name, Reason: "missing"}, nil
	}
	if errors.As(err, &bad) {
		return nil, bad, nil
	}
	return m, nil, err
}

// ownManifest chooses between two intact manifests with different identities, which means that
// somebody has copied one of the files from another database. The valid manifest has the same copy
// ID as MARK.
func ownManifest(dir *vfs.Dir, first, second *Manifest) (*Manifest, *engine.CorruptError, error) {
	const foreign = "belongs to another database"
	b, err := ReadFile(dir, log.MarkFile)
	if err == nil {
		switch mk, reason := log.DecodeMark(b); {
		case reason != "":
		case mk.Copy == first.Ident.Copy:
			return first, &engine.CorruptError{File: CopyFile, Reason: foreign}, nil
		case mk.Copy == second.Ident.Copy:
			return second, &engine.CorruptError{File: File, Reason: foreign}, nil
		}
	}
	return nil, nil, &engine.CorruptError{File: File, Reason: foreign + ", or " + CopyFile + " does"}
}

// Write replaces MANIFEST.copy and MANIFEST. Both are durable when it returns.
func Write(dir *vfs.Dir, m *Manifest) error {
	for _, name := range []string{CopyFile, File} {
		if err := vfs.Replace(dir, name, m.Encode()); err != nil {
			return err
		}
	}
	return dir.SyncDir(".")
}
