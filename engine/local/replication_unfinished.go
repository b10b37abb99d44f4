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

// settingFirstGoal holds the revision that the sender had when it began the replica. The setting alone
// proves nothing: it stays during a stream that never ends, and releases up to 1.5.0 do not remove it.
const settingFirstGoal = "replica.first"

// setFirstGoal records in the manifest of a new replica which revision makes it complete.
func setFirstGoal(man *manifest.Manifest, goal engine.Rev) {
	text := ""
	if goal > man.Flushed.Rev {
		text = strconv.FormatUint(uint64(goal), 10)
	}
	man.Set(settingFirstGoal, text)
}

// firstGoal returns the revision that makes a replica complete, or 0 if there is none.
func firstGoal(man *manifest.Manifest) engine.Rev {
	if man == nil || !isReplica(man) {
		return 0
	}
	goal, _ := strconv.ParseUint(man.Setting(settingFirstGoal, "0"), 10, 64)
	return engine.Rev(goal)
}

// clearFirstGoal records that a whole stream has arrived. The replica may be below its goal even then,
// if the sender has lost revisions since it began the replica.
func (db *DB) clearFirstGoal(ctx context.Context) error {
	return db.active().changeManifest(ctx, func(next *manifest.Manifest) error {
		next.Set(settingFirstGoal, "")
		return nil
	})
}

// warnIfUnfinished warns if a database that was just opened is a replica below its goal.
func (db *DB) warnIfUnfinished() {
	goal := firstGoal(db.active().initialManifest)
	if goal == 0 {
		return
	}
	// After an error, the caller's first read reports it.
	if rev, _, err := db.Newest(context.Background()); err == nil && rev < goal {
		db.opts.warn(fmt.Sprintf("%s is an unfinished replica, at revision %d of %d; "+
			"send is still running, or must be run again", db.path, rev, goal))
	}
}
