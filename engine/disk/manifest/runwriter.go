package manifest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"time"

	"kvsh/engine/disk/table"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// MaxTableSize is the limit for the keys and values of a table, in bytes. With the metadata of the
// versions, a file normally has at most 64 MiB. The older versions of its last key can exceed both
// limits, because a RunWriter never splits the versions of one key between tables.
const MaxTableSize = 40 << 20

// A RunWriter writes a sorted run: a series of tables whose ranges of keys do not overlap. It
// starts a new table whenever the current one is full.
//
// Call Add for each version, in the order of a table.Source (by key, and newest first), then Rename
// and Close. The tables have temporary names until Rename. If Rename was not called, Close deletes
// them.
type RunWriter struct {
	Dir      *vfs.Dir
	Database [16]byte // the id of the database
	Kind     table.Kind
	Created  time.Time
	Run      uint64 // the number of the run
	Size     int64  // limit for the keys and values of a table, in bytes; 0: MaxTableSize

	Tables []TableLine // the finished tables

	done []*table.Writer // the finished tables, locked until Close so that no other process removes them
	w    *table.Writer   // the current table; nil if there is none
	last []byte          // the last key that was added
	id   uint64          // the ID of the last table; 0 before the first
}

// IsFull reports whether adding v would start a new table: v does not fit into the current one, and
// is not a further version of the last key.
func (r *RunWriter) IsFull(v *table.Version) bool {
	return r.w != nil && r.w.Size()+int64(v.Size) > cmp.Or(r.Size, MaxTableSize) && string(r.last) != string(v.Key)
}

// Add adds a version. It starts a new table if the current one is full.
func (r *RunWriter) Add(v *table.Version) (err error) {
	if r.IsFull(v) {
		if err := r.Finish(); err != nil {
			return err
		}
	}

	// Start a table. The IDs ascend from a random start, because a record must list its tables in
	// that order. Clearing the top bit leaves room to count without overflow.
	if r.w == nil {
		if r.id++; r.id == 1 {
			r.id = rand.Uint64() >> 1
		}
		temp := ospath.Join(table.Dir, fmt.Sprintf("%016x.tmp", r.id))
		o := table.Options{ID: r.id, Database: r.Database, Kind: r.Kind, Created: r.Created.UnixMilli()}
		if r.w, err = table.NewWriter(r.Dir, temp, o); err != nil {
			return err
		}
	}

	r.last = append(r.last[:0], v.Key...)
	return r.w.Add(v)
}

// Finish completes and syncs the current table, if there is one. A later Add starts a new table.
func (r *RunWriter) Finish() error {
	if r.w == nil {
		return nil
	}
	info, err := r.w.Finish()
	if err != nil {
		return err
	}
	r.Tables, r.done, r.w = append(r.Tables, LineOf(&info, r.Run)), append(r.done, r.w), nil
	return nil
}

// Rename completes the current table, gives all tables their final names, and syncs the folder. The next cleanup deletes
// them unless MANIFEST or a record of the log lists them by then.
func (r *RunWriter) Rename() error {
	if err := r.Finish(); err != nil {
		return err
	}
	for _, w := range r.done {
		if err := r.Dir.Rename(w.Path, filepath.FromSlash(table.FileName(w.Options.ID))); err != nil {
			return err
		}
	}
	return r.Dir.SyncDir(table.Dir)
}

// Close deletes the tables that were not renamed, and releases the locks. r may be nil.
func (r *RunWriter) Close() {
	if r == nil {
		return
	}
	for _, w := range append(r.done, r.w) {
		w.Discard()
	}
	r.done, r.w = nil, nil
}

// LineOf returns the line of MANIFEST for a new table.
func LineOf(i *table.Info, run uint64) TableLine {
	return TableLine{
		Ref: table.Ref{ID: i.ID, Size: i.Size, Sum: i.Sum, Entries: int64(i.Entries)},
		Run: run, MinRev: i.MinRev, MaxRev: i.MaxRev,
		First: string(i.First), Last: string(i.Last),
	}
}
