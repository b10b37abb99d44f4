package local

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/history"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A database remembers when it last synced with each partner. That is only informative, and is kept
// outside the transactions. Each partner has its own JSON file, so syncs with different partners
// need no lock.
//
// The files are in manifest.LocksDir. They cannot have a folder of their own there: a replacement
// of the database makes a hard link to each entry, which is impossible for a folder.
const (
	partnerPrefix = ".partner-"
	partnerExt    = ".json"
)

// RecordSync implements history.PartnerLog. It records that a sync with partner has just succeeded.
func (db *DB) RecordSync(ctx context.Context, partner string) error {
	db = db.active()
	done, err := db.beginCall(ctx)
	if err != nil {
		return err
	}
	defer done()
	if db.isReadOnly() || !db.exists.Load() {
		return engine.ErrReadOnly
	}
	if err := db.checkWritable(); err != nil {
		return err
	}

	content, err := json.Marshal(history.Partner{Name: partner, LastSync: db.opts.now().UTC()})
	if err != nil {
		return err
	}
	if err := manifest.MakeFolders(db.dir, manifest.LocksDir); err != nil {
		return err
	}

	// The name of a partner may be any text, so the file is named after its hash.
	sum := sha256.Sum256([]byte(partner))
	return vfs.Replace(db.dir, ospath.Join(manifest.LocksDir, partnerPrefix+hex.EncodeToString(sum[:8])+partnerExt), content)
}

// Partners implements history.PartnerLog. It skips files that it cannot read: the next sync replaces them.
func (db *DB) Partners(ctx context.Context) ([]history.Partner, error) {
	db = db.active()
	done, err := db.beginCall(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	if db.isSnapshot() {
		return nil, nil
	}

	entries, err := db.dir.ReadDir(manifest.LocksDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	var partners []history.Partner
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), partnerPrefix) || filepath.Ext(e.Name()) != partnerExt || !e.Type().IsRegular() {
			continue
		}
		var p history.Partner
		content, err := vfs.ReadFrom(db.dir, ospath.Join(manifest.LocksDir, e.Name()), 0)
		if err == nil && json.Unmarshal(content, &p) == nil {
			partners = append(partners, p)
		}
	}
	return partners, err
}

// Location implements syncer.Located. It returns the place of the directory as one number, made of
// its inode and its creation time. A copy made with cp has the same copy ID but another place, so a
// sync can tell the two apart.
func (db *DB) Location() uint64 {
	place := new(manifest.Manifest).PlaceOf(db.active().dir)
	return place.Inode<<32 ^ uint64(place.Born)
}
