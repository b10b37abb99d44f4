package backups

import (
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/local"

	"filippo.io/age"
)

// This file writes a single snapshot: Write to a stream, and Save to a file. Two choices combine.
// The DB decides what the snapshot holds, such as the history, and the recipients and the file name
// decide whether it is encrypted with age or compressed with gzip.
//
// Saving goes through a temporary file, which is synced, read back and verified before it gets its
// name; see snapshotfile.SaveStream. A machine that saves encrypted snapshots needs no private key
// for that, because encrypt keeps the key of the one file that it writes.

// A DB is an open database that can be backed up. It is a *local.DB, a wrapper of one such as
// WithHistory, or a *Server.
type DB interface {
	// Source returns the database ID and the copy ID, in the form of Backup.Source.
	Source() string

	// EndUnknown reports whether the file that records where the log ends is missing or damaged.
	// The log may then have lost its last commits unnoticed. That lasts until the next write, and
	// is unrelated to the gaps that a repair records.
	EndUnknown() bool

	// Newest returns the revision and the timestamp of the last commit, and RevAt returns the
	// revision that the database had at time t.
	Newest(ctx context.Context) (engine.Rev, engine.Stamp, error)
	RevAt(ctx context.Context, t time.Time) (engine.Rev, error)

	// Follows returns nil if the database descends from the state with this revision and stamp,
	// and backup.ErrOtherHistory if the two have diverged. If it cannot tell, it returns
	// engine.ErrHistoryGone for a revision that is too old, or engine.ErrNotYet for one too new.
	Follows(ctx context.Context, rev engine.Rev, stamp engine.Stamp) error

	// Snapshot saves the newest state in a new file, and verifies it.
	Snapshot(ctx context.Context, path string) (backup.Info, error)

	// SaveSnapshot writes the state of a revision, which may be engine.Newest, to the stream that
	// o.Begin returns. Set no other option but NoParity, because the DB decides what the snapshot
	// holds.
	SaveSnapshot(ctx context.Context, at engine.Rev, o local.SnapshotOptions) (backup.Info, error)
}

// WithHistory is a DB whose snapshots also hold its history.
type WithHistory struct {
	*local.DB
	Path string // of the database
}

// Snapshot implements DB.
func (db WithHistory) Snapshot(ctx context.Context, path string) (saved backup.Info, err error) {
	err = snapshotfile.SaveStream(path, db.Path, func(out io.Writer) error {
		_, err := WritePlain(ctx, db, out, engine.Newest)
		return err
	}, func(temp string) (err error) {
		saved, err = Verify(ctx, temp, nil)
		return err
	})
	saved.Path = path
	return saved, err
}

// SaveSnapshot implements DB.
func (db WithHistory) SaveSnapshot(ctx context.Context, at engine.Rev, o local.SnapshotOptions) (backup.Info, error) {
	o.History = true
	return db.DB.SaveSnapshot(ctx, at, o)
}

// WritePlain writes a snapshot of a revision of db to out, neither encrypted nor compressed.
func WritePlain(ctx context.Context, db DB, out io.Writer, at engine.Rev) (backup.Info, error) {
	begin := func(backup.Info) (io.Writer, error) { return out, nil }
	return db.SaveSnapshot(ctx, at, local.SnapshotOptions{Begin: begin})
}

// WriteWithoutParity is like WritePlain, for a snapshot that is temporary or will be compressed.
func WriteWithoutParity(ctx context.Context, db DB, out io.Writer, at engine.Rev) (backup.Info, error) {
	begin := func(backup.Info) (io.Writer, error) { return out, nil }
	return db.SaveSnapshot(ctx, at, local.SnapshotOptions{Begin: begin, NoParity: true})
}

// Write writes a snapshot of db to out, encrypted if there are recipients.
func Write(ctx context.Context, db DB, out io.Writer, to Recipients) (backup.Info, error) {
	if len(to) == 0 {
		return WritePlain(ctx, db, out, engine.Newest)
	}
	saved, _, err := encrypt(ctx, db, out, to)
	return saved, err
}

// encrypt writes an encrypted snapshot of db to out. It also returns keys that decrypt this
// snapshot and no other, so that the caller can verify it.
func encrypt(ctx context.Context, db DB, out io.Writer, to Recipients) (backup.Info, *Keys, error) {
	var (
		first     = &metadataRecipient{Recipient: to[0]}
		counted   = &countingWriter{Writer: out}
		plaintext io.WriteCloser
	)

	// The age header describes the snapshot (header_metadata.go), so encryption can begin only in
	// the callback, once the revision is known.
	begin := func(info backup.Info) (_ io.Writer, err error) {
		first.metadata = headerMetadata{Info: info, recipients: to.Digest()}
		plaintext, err = age.Encrypt(counted, slices.Concat(Recipients{first}, to[1:])...)
		return plaintext, err
	}
	saved, err := db.SaveSnapshot(ctx, engine.Newest, local.SnapshotOptions{Begin: begin, NoParity: true})

	// Close writes the last chunk. After an error, leave it out, so that a reader sees that the
	// stream is incomplete.
	if err == nil {
		err = plaintext.Close()
	}
	saved.Size = counted.n
	return saved, keysOf(age.NewInjectedFileKeyIdentity(first.fileKey)), err
}

// Save saves a snapshot of db, which is at the path database, in the new file target. The snapshot is encrypted if there are
// recipients. Otherwise it is compressed with gzip if the name ends in .gz. The file appears only after it has been read back.
func Save(ctx context.Context, db DB, database, target string, to Recipients) (saved backup.Info, err error) {
	switch {
	case len(to) > 0:
		saved, err = saveEncrypted(ctx, db, database, target, to)
	case strings.EqualFold(filepath.Ext(target), ".gz"):
		saved, err = saveCompressed(ctx, db, database, target)
	default:
		return db.Snapshot(ctx, target)
	}
	saved.Path = target
	return saved, err
}

func saveCompressed(ctx context.Context, db DB, database, target string) (saved backup.Info, err error) {
	err = snapshotfile.SaveStream(target, database, func(out io.Writer) (err error) {
		counted := &countingWriter{Writer: out}
		z := gzip.NewWriter(counted)
		saved, err = WriteWithoutParity(ctx, db, z, engine.Newest)
		err = cmp.Or(err, z.Close())
		saved.Size = counted.n
		return err
	}, func(temp string) error {
		_, err := Verify(ctx, temp, nil)
		return err
	})
	return saved, err
}

func saveEncrypted(ctx context.Context, db DB, database, target string, to Recipients) (saved backup.Info, err error) {
	var keys *Keys
	hash := sha256.New()
	err = snapshotfile.SaveStream(target, database, func(out io.Writer) (err error) {
		saved, keys, err = encrypt(ctx, db, io.MultiWriter(out, hash), to)
		return err
	}, func(temp string) error {
		// age authenticates every byte. So if the file on disk passes, it has the bytes that were
		// hashed.
		if _, err := Verify(ctx, temp, keys); err != nil {
			return err
		}
		// The checksum comes first, so that a crash never leaves a snapshot without one.
		return checksum{size: saved.Size, keys: saved.Keys, sum: hash.Sum(nil)}.write(target, database)
	})
	return saved, err
}

type countingWriter struct {
	io.Writer
	n int64
}

func (w *countingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	w.n += int64(n)
	return n, err
}
