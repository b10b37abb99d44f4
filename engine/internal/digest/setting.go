package digest

import (
	"context"
	"fmt"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/vfs"
)

// A digest is stored in MANIFEST as a hidden setting, which users do not see. A second setting
// holds unfinished work toward the digest of a later revision (see Progress):
//
//	digest       COPY REV KEYS SUM
//	digest.next  COPY REV LATER-REV KEYS SUM "RESUME-KEY"
//
// COPY is the ID of this copy of the database. The settings are validated when they are read. They
// stay true after a flush or a merge that does not update them, because they name their revisions.
// Whatever changes a past state also changes the copy ID, which invalidates them.

const (
	settingDigest = "digest"
	settingNext   = "digest.next"

	digestFormat = "%016x %d %d %016x"
	nextFormat   = "%016x %d %d %d %016x %q"
)

// Stored returns the digest in a manifest. Its revision may be earlier than the last flushed one.
// The result is zero if there is no digest, if it belongs to another copy, or if the tables no
// longer have the state at its revision.
func Stored(man *manifest.Manifest) (d Digest) {
	var copyNumber uint64
	_, err := fmt.Sscanf(man.Setting(settingDigest, ""), digestFormat, &copyNumber, &d.Rev, &d.Keys, &d.Sum)
	isReadable := man.FirstReadable() <= d.Rev && d.Rev <= man.Flushed.Rev
	if err != nil || copyNumber != man.Ident.Copy || !isReadable {
		return Digest{}
	}
	return d
}

// Store puts a digest in a manifest, and drops any unfinished work. The zero Digest removes the
// setting. man must already have its final copy ID.
func Store(man *manifest.Manifest, d Digest) { Progress{Digest: d}.Store(man) }

// IsCatchingUp reports whether Advance has run out of time, and has left work for another call.
func IsCatchingUp(man *manifest.Manifest) bool { return man.Setting(settingNext, "") != "" }

// storedProgress returns the Progress in a manifest. It drops the unfinished work if that belongs
// to another copy, did not start from the stored digest, or leads to a revision that the tables do
// not have.
func storedProgress(man *manifest.Manifest) Progress {
	done := Progress{Digest: Stored(man)}
	p, from := done, Digest{}
	var copyNumber uint64
	_, err := fmt.Sscanf(man.Setting(settingNext, ""), nextFormat, &copyNumber, &from.Rev, &p.partial.Rev, &p.partial.Keys, &p.partial.Sum, &p.resumeKey)
	isReadable := man.FirstReadable() <= p.partial.Rev && p.partial.Rev <= man.Flushed.Rev
	if err != nil || copyNumber != man.Ident.Copy || from.Rev != p.Rev || !isReadable {
		return done
	}
	return p
}

// Store puts the digest and the unfinished work in a manifest, which must already have its final
// copy ID. It removes the setting for either if p has none.
func (p Progress) Store(man *manifest.Manifest) {
	var digest, next string
	if p.Rev != 0 {
		digest = fmt.Sprintf(digestFormat, man.Ident.Copy, p.Rev, p.Keys, p.Sum)
	}
	if p.hasPartial() {
		next = fmt.Sprintf(nextFormat, man.Ident.Copy, p.Rev, p.partial.Rev, p.partial.Keys, p.partial.Sum, p.resumeKey)
	}
	man.Set(settingDigest, digest)
	man.Set(settingNext, next)
}

// Create is manifest.Create for a database that begins with tables. It first computes their digest
// and stores it in man. If the tables cannot be read, the database is created without a digest.
func Create(ctx context.Context, dir *vfs.Dir, man *manifest.Manifest, boot vfs.BootID) error {
	cache := table.Cache{Dir: dir}
	// Keeping no table closes them all.
	defer cache.Keep(func(uint64) bool { return false })
	b := view.NewBase(man, view.NewRuns(man.Tables, &cache), &cache)
	defer b.Release()

	d, err := OfTables(ctx, b, man.Flushed.Rev)
	if err != nil {
		if ctx.Err() != nil {
			return err
		}
		d = Digest{}
	}

	Store(man, d)
	return manifest.Create(dir, man, boot)
}
