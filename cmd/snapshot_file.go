package cmd

import (
	"cmp"
	"compress/gzip"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
)

// checkSaveName refuses a name for a snapshot that promises encryption, and warns of names that are misleading otherwise.
func checkSaveName(s *session.Session, target string) error {
	ext := strings.ToLower(filepath.Ext(target))
	switch {
	case slices.Contains(session.EncryptedFormats, ext):
		e := session.Refusedf("%s would not be encrypted, despite its extension", session.Quoted(target))
		encrypt := "gpg --symmetric -o "
		if ext == ".age" {
			encrypt = "age --passphrase -o "
		}
		e.Hint = "encrypt the snapshot with another program:\n      " + s.AsTyped("snapshot", "save", "-") + " | " + encrypt + session.ShellWord(target)
		return e
	case slices.Contains(session.OtherFormats, ext):
		s.Warn(target + " will be a plain snapshot, despite its extension; only .gz is compressed")
	}
	if looksLikeHostPath(target) {
		s.Warn(target + ` is a path on this machine, not HOST:PATH; for another machine, pipe "snapshot save -" into ssh`)
	}
	return nil
}

// looksLikeHostPath reports whether scp would take a name for a file on another machine. A colon between two digits is
// more likely part of a time.
func looksLikeHostPath(name string) bool {
	host, path, ok := strings.Cut(name, ":")
	if !ok || host == "" || strings.Contains(host, "/") {
		return false
	}
	const digits = "0123456789"
	return strings.TrimRight(host, digits) == host || strings.TrimLeft(path, digits) == path
}

// saveFile saves a snapshot of db, which is at the path database, in a new file, compressed with gzip if its name ends in .gz.
func saveFile(ctx context.Context, db *local.DB, database, target string) (backup.Info, error) {
	if !strings.EqualFold(filepath.Ext(target), ".gz") {
		return db.Snapshot(ctx, target)
	}
	var saved backup.Info
	err := backup.SaveStream(target, database, func(out io.Writer) (err error) {
		z := gzip.NewWriter(out)
		saved, err = db.WriteSnapshot(ctx, z, engine.Newest)
		return cmp.Or(err, z.Close())
	}, func(temp string) error {
		written := session.Backup{Info: backup.Info{Path: temp}, Packed: true}
		return written.Verify(ctx)
	})
	if err != nil {
		return saved, err
	}
	file, err := os.Stat(target)
	if err != nil {
		return saved, err
	}
	saved.Path, saved.Size = target, file.Size()
	return saved, nil
}
