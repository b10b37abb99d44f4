package local

import (
	"context"
	"fmt"
	"strconv"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
)

// A new replica begins with one of the oldest states that the sender keeps, which is often empty,
// and then receives the later transactions. If that is interrupted, the replica is a valid database
// that lacks most keys. So its manifest records which revision it has to reach, and Open warns
// until it has.

// settingCompleteAt is a hidden setting that holds the sender's newest revision when the replica
// was begun. Its presence does not prove that the replica is unfinished: it stays during a stream
// that never ends, and releases up to 1.5.0 do not remove it. So compare it with the replica's
// revision.
const settingCompleteAt = "replica.first"

// setCompleteAt records in the manifest of a new replica which revision makes it complete. If the
// replica has that revision already, it removes the setting.
func setCompleteAt(man *manifest.Manifest, completeRev engine.Rev) {
	text := ""
	if completeRev > man.Flushed.Rev {
		text = strconv.FormatUint(uint64(completeRev), 10)
	}
	man.Set(settingCompleteAt, text)
}

// completeAt returns the revision that makes a replica complete, or 0 if none is recorded. man may
// be nil.
func completeAt(man *manifest.Manifest) engine.Rev {
	if man == nil || !isReplica(man) {
		return 0
	}
	completeRev, _ := strconv.ParseUint(man.Setting(settingCompleteAt, "0"), 10, 64)
	return engine.Rev(completeRev)
}

// clearCompleteAt removes the setting, after a whole stream has arrived. The replica then counts as
// complete even if it is below the recorded revision, as happens if the sender has lost revisions
// since it began the replica.
func (db *DB) clearCompleteAt(ctx context.Context) error {
	return db.active().changeManifest(ctx, func(next *manifest.Manifest) error {
		next.Set(settingCompleteAt, "")
		return nil
	})
}

// warnIfUnfinished warns if a database that was just opened is a replica that has not reached the
// revision in settingCompleteAt.
func (db *DB) warnIfUnfinished() {
	completeRev := completeAt(db.active().initialManifest)
	if completeRev == 0 {
		return
	}

	// Ignore an error, which the caller's first read will report.
	if rev, _, err := db.Newest(context.Background()); err == nil && rev < completeRev {
		db.opts.warn(fmt.Sprintf("%s is an unfinished replica, at revision %d of %d; "+
			"send is still running, or must be run again", db.path, rev, completeRev))
	}
}
