package digest

import (
	"context"
	"fmt"

	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
	"kvsh/engine/view"
)

// Users do not see these settings of MANIFEST. Older releases keep them as they are. They stay true when those releases flush or merge,
// because they name their revisions. Whatever changes a past state also changes the number of the copy.
const (
	settingDigest = "digest"      // the number of the copy, and Progress.Digest
	settingNext   = "digest.next" // the number of the copy, the revision of Progress.Digest, Progress.partial and Progress.resumeKey

	digestFormat = "%016x %d %d %016x"
	nextFormat   = "%016x %d %d %d %016x %q"
)

// Stored returns the digest in a manifest. It may be of an earlier revision than the flushed one. The result is zero if there is none,
// if it is of another copy, or if the tables no longer have its state.
func Stored(man *manifest.Manifest) (d Digest) {
	var copyNumber uint64
	_, err := fmt.Sscanf(man.Setting(settingDigest, ""), digestFormat, &copyNumber, &d.Rev, &d.Keys, &d.Sum)
	isReadable := man.FirstReadable() <= d.Rev && d.Rev <= man.Flushed.Rev
	if err != nil || copyNumber != man.Ident.Copy || !isReadable {
		return Digest{}
	}
	return d
}

// Store puts a digest in a manifest that has its final identity. The zero Digest removes it.
func Store(man *manifest.Manifest, d Digest) { Progress{Digest: d}.Store(man) }

// IsCatchingUp reports whether Advance has run out of time, and has left work for another call.
func IsCatchingUp(man *manifest.Manifest) bool { return man.Setting(settingNext, "") != "" }

// storedProgress returns what Progress.Store has stored, as far as it is still valid.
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

// Store puts the digest and the unfinished work in a manifest that has its final identity.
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

// Create is manifest.Create for a database that begins with tables. It adds their digest to man, if it can read them.
func Create(ctx context.Context, dir *vfs.Dir, man *manifest.Manifest, boot vfs.BootID) error {
	cache := table.Cache{Dir: dir}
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
