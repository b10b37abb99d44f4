package local

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/view"
)

// A repair may lose keys without a revision that shows it. So Send and Receive compare the contents too, once for each pair of
// databases. A repair gives a database another copy ID.

// settingCompared names the sender and the copy whose contents were last found to be equal.
const settingCompared = "replica.compared"

func comparedPair(from uint64, db *DB) string {
	return fmt.Sprintf("%016x-%016x", from, db.identity.Copy)
}

// digestAt returns the digest of a revision, and the time that has decided which keys have expired. That is the time of the
// revision, or notBefore if that is later.
func (db *DB) digestAt(ctx context.Context, rev engine.Rev, notBefore time.Time) (d history.Digest, at int64, err error) {
	err = db.ViewAt(ctx, rev, func(tx engine.Tx) error {
		if notBefore.After(tx.Now()) {
			tx.(*familyTx).now = notBefore
		}
		at = tx.Now().UnixNano()
		d, _, err = history.Hash(tx)
		return err
	})
	return d, at, err
}

// requestDigest asks for a digest, unless the copy was already compared with that sender.
func (a *applier) requestDigest(from uint64) error {
	a.awaitsDigest = a.db.writer.man.Setting(settingCompared, "") != comparedPair(from, a.db)
	if !a.awaitsDigest {
		return nil
	}
	return writeAnswer(a.answers, digestRequest)
}

// checkDigest compares the copy with a digest. If the copy no longer has that state, or other keys had expired then, that
// must wait for the next time.
func (a *applier) checkDigest(ctx context.Context, content []byte) error {
	a.awaitsDigest = false
	if len(content) == 0 {
		return nil
	}
	if len(content) != 24+len(history.Digest{}) {
		return ErrStream
	}

	le := binary.LittleEndian
	pair := comparedPair(le.Uint64(content), a.db)
	man := a.db.writer.man // nil until the first write of a new copy
	if man != nil && man.Setting(settingCompared, "") == pair {
		return nil
	}

	senderAt := int64(le.Uint64(content[16:]))
	ownDigest, at, err := a.db.digestAt(ctx, engine.Rev(le.Uint64(content[8:])), time.Unix(0, senderAt))
	if errors.Is(err, engine.ErrHistoryGone) {
		return nil
	}
	if err != nil || at != senderAt {
		return err
	}
	if ownDigest != history.Digest(content[24:]) {
		return fmt.Errorf("%s does not have the same keys and values, as after a repair with loss: %w", a.path, ErrNewCopy)
	}

	return a.db.changeManifest(ctx, func(next *manifest.Manifest) error {
		next.Set(settingCompared, pair)
		return nil
	})
}

// checkSameCommit returns an error if the copy has another commit with the revision of a.stream.last.
func (a *applier) checkSameCommit() error {
	if a.stream.last.rev > a.newest {
		return nil
	}
	base, _, err := a.db.pinNewest()
	if err != nil {
		return err
	}
	defer base.Release()
	own, err := a.db.commitID(base, a.stream.last.rev)
	if errors.Is(err, engine.ErrHistoryGone) {
		return nil
	}
	if err == nil && !own.matches(a.stream.last) {
		err = divergedError(a.path, a.stream.last.rev)
	}
	return err
}

func divergedError(path string, rev engine.Rev) error {
	return fmt.Errorf("revision %d of %s is not in the source, because the source lost it or both were written to: %w", rev, path, ErrNewCopy)
}

// commitID returns the ID of the commit with a revision.
func (db *DB) commitID(base *view.Base, rev engine.Rev) (commitID, error) {
	id := commitID{rev: rev}
	err := view.Records(context.Background(), db.dir, rev, rev, func(r *log.Record) error {
		id.stamp, id.origin = r.Stamp, r.Origin
		return nil
	})
	if errors.Is(err, engine.ErrHistoryGone) {
		id.stamp, err = db.stampOf(base, rev)
	}
	return id, err
}
