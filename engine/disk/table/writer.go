package table

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"kvsh/engine"
	"kvsh/engine/internal/pipeline"
	"kvsh/engine/vfs"
)

const (
	// A block ends before the version that would take its weight (about its size, see
	// blockBuilder.weight) past tableBlockSize. A page of the index ends when its size reaches
	// tablePageSize. A get reads one of each.
	tableBlockSize = 32 << 10
	tablePageSize  = 8 << 10

	// Very long keys raise those limits, so that a block has room for minBlockKeys keys and a page
	// for minPageBounds. A page holds a key for each block, and the top index a key for each page.
	// Without these minimums, the top index, which the writer keeps in memory, could hold every
	// key.
	minBlockKeys  = 8
	minPageBounds = 16

	// tableBufferSize is how many bytes are collected before they are written.
	tableBufferSize = 512 << 10

	// tableWriteAhead is how many bytes are written before the system is asked to
	// start writing them to the disk. So the sync at the end has little left to do.
	tableWriteAhead = 8 << 20
)

// Options describe the table to write.
type Options struct {
	ID       uint64
	Database [16]byte
	Kind     Kind
	Created  int64 // Unix milliseconds
	Compress bool  // compress runs if that makes them smaller

	// NoParity is for a table that is temporary, or that will be encrypted or compressed as a whole.
	NoParity bool

	// Only snapshots have these. They are explained in Info.
	SnapshotRev   engine.Rev
	SnapshotStamp engine.Stamp
	Copy          uint64
	Settings      string
	History       History

	blockSize int // weight of a block, see blockBuilder.weight; 0: tableBlockSize
	pageSize  int // bytes of a page of the index; 0: tablePageSize
}

// Info returns what is known about the table before it is written.
func (o *Options) Info() Info {
	info := Info{
		ID: o.ID, Database: o.Database, Created: o.Created, Kind: o.Kind,
		SnapshotRev: o.SnapshotRev, SnapshotStamp: o.SnapshotStamp,
		Copy: o.Copy, Settings: o.Settings, History: o.History,
	}
	if o.History != (History{}) {
		info.flags |= flagHistory
	}
	if !o.NoParity {
		info.flags |= flagParity
	}
	return info
}

// A Writer writes a table of any size with limited memory. It divides the versions into blocks, and
// a tableOutput writes the blocks with their index; table.go describes the format.
//
// Call Add for each version, then Finish, and finally Abort, which closes the file and keeps it if
// Finish has succeeded. After an error, every call except Abort returns that error. Only one
// goroutine may use a Writer, which itself compresses on all processors.
//
// A file from NewWriter is locked while it is being written, so that a cleanup can distinguish it
// from a file that a dead process has left.
type Writer struct {
	fsys    vfs.FS
	Path    string   // empty: the file has no name
	file    vfs.File // nil after it is closed
	Options Options
	e       error

	completed bool // everything has been written to the file
	finished  bool // the file has been synced, too

	info     Info
	reserved int64  // versions in reserved column families
	lastKey  []byte // the key of the last version added
	lastRev  engine.Rev

	block blockBuilder // the current block
	ended int64        // the total weight of the earlier blocks
	out   tableOutput
}

// NewWriter creates the file and returns a writer for it. The file must not exist.
func NewWriter(fsys vfs.FS, path string, o Options) (*Writer, error) {
	f, err := createLocked(fsys, path)
	if err != nil {
		return nil, err
	}
	return NewWriterOn(fsys, path, f, o), nil
}

// Reserved returns how many of the versions that were added are in reserved column families.
func (w *Writer) Reserved() int64 { return w.reserved }

// GiveTo gives the file to the owner of another file, if root is writing it. See vfs.GiveTo.
func (w *Writer) GiveTo(like fs.FileInfo) { vfs.GiveTo(w.file, like) }

// NewWriterOn returns a writer for an empty file. The writer closes the file, but does not lock it.
func NewWriterOn(fsys vfs.FS, path string, f vfs.File, o Options) *Writer {
	o.blockSize = cmp.Or(o.blockSize, tableBlockSize)
	o.pageSize = cmp.Or(o.pageSize, tablePageSize)
	w := &Writer{fsys: fsys, Path: path, file: f, Options: o, info: o.Info()}
	w.out = tableOutput{file: f, pageSize: o.pageSize, buf: w.appendHeader(nil)}
	w.out.compress, w.out.encoding = o.Compress, pipeline.New[*pendingBlock](o.Compress)
	if w.info.HasParity() {
		w.out.parity = new(parityWriter)
	}
	return w
}

// createLocked creates a file and locks it. Between those two steps, a cleanup in another process
// may take the file for a leftover, and lock or delete it. createLocked then starts over, and
// returns engine.ErrBusy after ten attempts.
func createLocked(fsys vfs.FS, path string) (vfs.File, error) {
	for range 10 {
		f, err := fsys.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return nil, err
		}

		locked, err := f.Lock(false)
		if err == nil && locked {
			if _, err = fsys.Stat(path); err == nil {
				return f, nil
			}
		}
		_ = fsys.Remove(path) // a cleanup may have deleted the file already
		f.Close()
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return nil, fmt.Errorf("create %s: %w", path, engine.ErrBusy)
}

func (w *Writer) appendHeader(dst []byte) []byte {
	le := binary.LittleEndian
	start := len(dst)
	dst = append(dst, Magic...)
	dst = le.AppendUint32(dst, tableVersion)
	dst = le.AppendUint32(dst, w.info.flags)
	dst = le.AppendUint64(dst, w.Options.ID)
	dst = append(dst, w.Options.Database[:]...)
	dst = le.AppendUint64(dst, uint64(w.Options.Created))
	dst = le.AppendUint32(dst, uint32(w.Options.Kind))
	dst = le.AppendUint64(dst, w.Options.Copy)
	return le.AppendUint32(dst, crc32.ChecksumIEEE(dst[start:]))
}

// Add adds a version. The versions must come in the order of a Source. Either all of them have a
// revision, or none has. The caller may change the slices of v afterwards.
func (w *Writer) Add(v *Version) error {
	if w.e != nil {
		return w.e
	}

	order := 1
	if w.info.Entries > 0 {
		order = bytes.Compare(v.Key, w.lastKey)
	}
	if err := w.check(v, order); err != nil {
		w.e = err
		return err
	}

	// End the current block first if v would make it too heavy. A block has at least one version.
	newKey := order > 0
	if n := w.block.len(); n > 0 && w.block.weight()+len(v.Key)+len(v.Value)+VersionWeight > max(w.Options.blockSize, minBlockKeys*len(w.lastKey)) {
		if w.e = w.endBlock(v.Key, newKey); w.e != nil {
			return w.e
		}
	}

	if w.info.Entries == 0 {
		w.info.First = append([]byte(nil), v.Key...)
	}
	w.block.add(v)
	w.info.count(v, newKey)
	// The name of a reserved column family begins with a dot.
	if v.Key[0] == '.' {
		w.reserved++
	}
	if newKey {
		w.lastKey = append(w.lastKey[:0], v.Key...)
	}
	w.lastRev = v.Rev
	return nil
}

// endBlock ends the current block, and chooses its bound: the position in the index that separates
// it from the next block. next is the first key of the next block, and newKey says whether it
// differs from the last key of this block. If the key continues, the bound is the last version.
// Otherwise the bound is a short key with revision 0, which sorts after all versions of that key.
func (w *Writer) endBlock(next []byte, newKey bool) error {
	bound, rev := w.lastKey, w.lastRev
	if newKey {
		bound, rev = appendBound(nil, w.lastKey, next), 0
	}
	w.ended += int64(w.block.weight())
	w.out.putBlock(&w.block, bound, rev)
	return w.out.e
}

// check returns an error if a version is invalid or out of order. order is the result of
// comparing its key with the previous key.
func (w *Writer) check(v *Version, order int) error {
	switch {
	case len(v.Key) == 0 || len(v.Key) > maxIKeySize:
		return fmt.Errorf("write table: internal key of %d bytes: %w", len(v.Key), engine.ErrInvalid)
	case len(v.Value) > engine.MaxValueSize:
		return fmt.Errorf("write table: value of %d bytes: %w", len(v.Value), engine.ErrTooLarge)
	case len(v.Value) != v.Size:
		return fmt.Errorf("write table: value of %d bytes with size %d: %w", len(v.Value), v.Size, engine.ErrInvalid)
	case v.Deleted && v.Size != 0:
		return fmt.Errorf("write table: delete with a value: %w", engine.ErrInvalid)
	case order < 0 || (order == 0 && v.Rev >= w.lastRev):
		return fmt.Errorf("write table: key %q at revision %d after key %q at revision %d: %w", v.Key, v.Rev, w.lastKey, w.lastRev, engine.ErrInvalid)
	case w.info.Entries > 0 && (v.Rev == 0) != (w.lastRev == 0):
		return fmt.Errorf("write table: versions with and without a revision: %w", engine.ErrInvalid)
	}
	return nil
}

// Size returns the approximate size of the table so far in bytes, before compression.
func (w *Writer) Size() int64 {
	return tableHeaderSize + w.ended + int64(len(w.block.keys)+len(w.block.values))
}

// appendBound appends a short key that is at least last and below next, which must be greater than
// last. For "apple" and "banana" that is "b", and for "app" and "apple" it is "app".
func appendBound(dst, last, next []byte) []byte {
	n := 0
	for n < len(last) && last[n] == next[n] {
		n++
	}
	// next[:n+1] is above last. Use it if it is below next, and shorter than last.
	if n+1 < len(next) && n+1 < len(last) {
		return append(dst, next[:n+1]...)
	}
	return append(dst, last...)
}

// Finish completes and syncs the table. The caller then renames the file, syncs the directory,
// and calls Abort to release the lock. Until then no cleanup deletes the file.
func (w *Writer) Finish() (Info, error) {
	info, err := w.Complete()
	if err != nil {
		return info, err
	}
	if w.e = w.file.Sync(); w.e != nil {
		return Info{}, w.e
	}
	w.finished = true
	return info, nil
}

// Complete completes the table without syncing it. It is enough for a temporary table
// that only this process reads.
func (w *Writer) Complete() (Info, error) {
	if w.e == nil && (w.file == nil || w.completed) {
		w.e = engine.ErrClosed
	}
	if w.e != nil {
		return Info{}, w.e
	}

	w.info.Last = append([]byte(nil), w.lastKey...)
	w.endVersions()
	w.info.blocks = w.out.blocks

	top, props := w.out.top.appendTo(nil), w.info.appendProperties(nil)
	topOff := w.out.offset()
	w.out.put(top)
	w.out.put(props)
	w.out.put(w.footer(topOff, top, props))
	w.out.finish()
	w.info.Size = w.out.offset()
	if w.e = w.out.e; w.e != nil {
		return Info{}, w.e
	}

	w.completed = true
	// Free the buffers, because an import keeps the writers of all its tables until it commits.
	w.block, w.out = blockBuilder{}, tableOutput{}
	return w.info, nil
}

// endVersions writes the last blocks and the last page, unless they are written already.
func (w *Writer) endVersions() {
	if w.block.len() > 0 {
		w.out.putBlock(&w.block, w.lastKey, 0)
	}
	w.out.finishBlocks()
}

// footer returns the footer of the table, which must be written next, and sets w.info.Sum to its
// checksum.
func (w *Writer) footer(topOff int64, top, props []byte) []byte {
	header := w.appendHeader(nil)
	le := binary.LittleEndian
	b := make([]byte, 0, tableFooterSize)
	b = le.AppendUint64(b, uint64(w.out.offset()+tableFooterSize))
	b = le.AppendUint64(b, w.Options.ID)
	b = le.AppendUint64(b, uint64(topOff))
	b = le.AppendUint64(b, uint64(len(top)))
	b = le.AppendUint32(b, crc32.ChecksumIEEE(top))
	b = le.AppendUint32(b, uint32(len(props)))
	b = le.AppendUint32(b, crc32.ChecksumIEEE(props))
	b = append(b, header[headerChecksumAt:]...)
	b = le.AppendUint32(b, tableVersion)
	w.info.Sum = crc32.ChecksumIEEE(b)
	b = le.AppendUint32(b, w.info.Sum)
	return append(b, FootMagic...)
}

// Abort closes the file. It deletes the file unless Finish has succeeded. It may be called more
// than once.
func (w *Writer) Abort() {
	w.out.encoding.Stop()
	if w.file != nil {
		if !w.finished && w.Path != "" {
			// Delete the file while it is locked, so that nobody else uses it.
			_ = w.fsys.Remove(w.Path)
		}
		w.file.Close()
		w.file = nil
	}
	if w.e == nil {
		w.e = engine.ErrClosed
	}
}

// Discard is like Abort, but deletes the file at w.Path even after Finish. A table that the caller
// has renamed is no longer at that path, and stays. w may be nil.
func (w *Writer) Discard() {
	if w == nil {
		return
	}
	if w.finished {
		_ = w.fsys.Remove(w.Path)
	}
	w.Abort()
}
