package local

import (
	"context"
	"fmt"
	"strconv"

	"kvsh/engine"
	"kvsh/engine/manifest"
)

// A new replica begins with the oldest state that the sender keeps, which is often empty, and then
// receives the later transactions. If that is interrupted, it is a valid database that lacks most keys.

// settingCompleteAt holds the revision that the sender had when it began the replica. The setting
// alone proves nothing: it stays during a stream that never ends, and releases up to 1.5.0 do not
// remove it.
const settingCompleteAt = "replica.first"

// setCompleteAt records in the manifest of a new replica which revision makes it complete.
func setCompleteAt(man *manifest.Manifest, completeRev engine.Rev) {
	text := ""
	if completeRev > man.Flushed.Rev {
		text = strconv.FormatUint(uint64(completeRev), 10)
	}
	man.Set(settingCompleteAt, text)
}

// completeAt returns the revision that makes a replica complete, or 0 if there is none.
func completeAt(man *manifest.Manifest) engine.Rev {
	if man == nil || !isReplica(man) {
		return 0
	}
	completeRev, _ := strconv.ParseUint(man.Setting(settingCompleteAt, "0"), 10, 64)
	return engine.Rev(completeRev)
}

// clearCompleteAt records that a whole stream has arrived. Even then the replica may be below the
// recorded revision, if the sender has lost revisions since it began the replica.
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
	// After an error, the caller's first read reports it.
	if rev, _, err := db.Newest(context.Background()); err == nil && rev < completeRev {
		db.opts.warn(fmt.Sprintf("%s is an unfinished replica, at revision %d of %d; "+
			"send is still running, or must be run again", db.path, rev, completeRev))
	}
}
