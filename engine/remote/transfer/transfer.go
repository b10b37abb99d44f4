// Package transfer converts between a snapshot and the form that a database has on a server. The
// server is Redis or etcd, and the two forms organize the history differently:
//
//   - A snapshot sorts the versions by key, and its log has only the new value of each change.
//   - A server has the newest version of each key, and a log with the old and the new version of
//     every change.
//
// A [Reader] converts a snapshot for a restore to a server, and a [Builder] converts a server's
// history for a backup. Both sort in TMPDIR, and write only encrypted data there.
//
// The keys of all entries are internal keys: the name of the column family, NUL, and the key.
//
// Other programs should not use this package.
package transfer

import (
	"bytes"
	"errors"
	"iter"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
)

// ErrPartialHistory is wrapped by the errors that say why a restore cannot carry the whole history.
var ErrPartialHistory = errors.New("cannot restore the history")

// ErrNoRoom matches the errors of a server that is full.
var ErrNoRoom = errors.New("no room")

// An Image is the content of a new database on a server.
type Image struct {
	Rev      engine.Rev   // the revision that the backup has saved
	Stamp    engine.Stamp // the commit timestamp of Rev
	Keep     string       // the setting history.keep, which says how long history is retained
	Identity string       // the text that identifies the database to its backups

	// Fork, unless it is 0, is the revision of a fork that follows the history; see engine.ForkAfter.
	Fork engine.Rev

	// Newest calls put once for each key, with its newest version. put may keep the entry.
	Newest func(put func(engine.Entry) error) error

	// Log calls put with each transaction after Outline.Base, in order. It must be called after Newest. It is nil if the restore
	// leaves out the history.
	Log     func(put func(engine.Commit, iter.Seq[Change]) error) error
	Outline Outline
}

// An Outline says where a history begins, and what it lacks.
type Outline struct {
	Base    engine.Rev   // the revision before the first transaction; 0 if the history is complete
	Stamp   engine.Stamp // the commit timestamp of Base
	Expired time.Time    // keys that had expired at this time may be missing from every state

	// IsTrimmed means that the history begins at Base because retention or the command compact has
	// removed the earlier part, and not because of a restore.
	IsTrimmed bool

	// Erasures lists the values that the command forget has erased from the history.
	Erasures []engine.Erasure
}

// A Change is a key before and after a transaction. The revision of Old is 0 if there was no earlier version.
type Change struct{ Old, New engine.Entry }

// IsSyncMetadata reports whether the key is in the column family where sync keeps its own records.
func (c *Change) IsSyncMetadata() bool {
	return strings.HasPrefix(c.New.Key, history.SyncFamily+"\x00")
}

// VersionOf converts an entry to a table.Version. The result shares its value with e.
func VersionOf(e *engine.Entry) table.Version {
	v := table.Version{Key: []byte(e.Key), Value: e.Value, Size: e.Size, Rev: e.Rev, Stamp: e.Stamp, Origin: e.Origin, Deleted: e.Deleted}
	if !e.Expires.IsZero() {
		v.Expires = e.Expires.UnixMilli()
	}
	return v
}

// entryOf converts a version to an entry with the internal key ikey. It copies the value, and
// leaves out the origin.
func entryOf(ikey []byte, v *table.Version) engine.Entry {
	e := engine.Entry{Key: string(ikey), Value: bytes.Clone(v.Value), Size: len(v.Value), Rev: v.Rev, Stamp: v.Stamp, Deleted: v.Deleted}
	if v.Expires != 0 {
		e.Expires = time.UnixMilli(v.Expires)
	}
	return e
}
