package local

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/view"
	"kvsh/engine/history"
)

// A replica can only be continued if it agrees with its sender, which is checked in two ways:
//
//   - checkSameCommit compares the stamp and the origin of a commit that both have. That finds
//     histories that have diverged.
//   - checkHash compares a hash of all keys and values. That finds keys that a repair has lost
//     without changing any commit. The sender writes a stateHash, and the applier, which commits
//     the stream to the copy, checks it.
//
// A hash reads the whole database, so the copy records a match, and does not check again for the
// same pair of copy IDs. A repair gives a database another copy ID, and so makes a new pair.

// settingCompared names the sender and the copy whose contents were last found to be equal.
const settingCompared = "replica.compared"

// A stateHash identifies the contents of the sender at one revision. In the stream, the fields
// come in this order, and the three integers have 8 bytes each, little-endian.
type stateHash struct {
	senderID uint64 // the copy ID of the sender
	rev      engine.Rev
	unixNano int64 // the time that decides which keys have expired
	sum      history.Digest
}

func (d *stateHash) encode() []byte {
	return append(encodeUint64s(d.senderID, uint64(d.rev), uint64(d.unixNano)), d.sum[:]...)
}

func decodeStateHash(content []byte) (stateHash, error) {
	const senderIDAt, revAt, timeAt, sumAt = 0, 8, 16, 24
	if len(content) != sumAt+len(history.Digest{}) {
		return stateHash{}, ErrStream
	}
	le := binary.LittleEndian
	return stateHash{
		senderID: le.Uint64(content[senderIDAt:]),
		rev:      engine.Rev(le.Uint64(content[revAt:])),
		unixNano: int64(le.Uint64(content[timeAt:])),
		sum:      history.Digest(content[sumAt:]),
	}, nil
}

// hashAt returns the history.Hash of a revision, and the time that has decided which keys have
// expired. That is the time of the revision, or notBefore if that is later.
func (db *DB) hashAt(ctx context.Context, rev engine.Rev, notBefore time.Time) (d history.Digest, unixNano int64, err error) {
	err = db.ViewAt(ctx, rev, func(tx engine.Tx) error {
		if notBefore.After(tx.Now()) {
			tx.(*familyTx).now = notBefore
		}
		unixNano = tx.Now().UnixNano()
		d, _, err = history.Hash(tx)
		return err
	})
	return d, unixNano, err
}

// pairWith returns the value of settingCompared for this copy and a sender.
func (a *applier) pairWith(senderID uint64) string {
	return fmt.Sprintf("%016x-%016x", senderID, a.db.identity.Copy)
}

// wasComparedWith reports whether the copy was already found to be equal to a sender.
func (a *applier) wasComparedWith(senderID uint64) bool {
	// The writer of a new copy has no manifest until its first write.
	man := a.db.writer.man
	return man != nil && man.Setting(settingCompared, "") == a.pairWith(senderID)
}

// requestHash asks for a hash, unless the copy was already compared with that sender.
func (a *applier) requestHash(senderID uint64) error {
	a.awaitsHash = !a.wasComparedWith(senderID)
	if !a.awaitsHash {
		return nil
	}
	return writeAnswer(a.answers, hashRequest)
}

// checkHash compares the copy with an encoded stateHash. If they are equal, it records that in
// settingCompared. If they differ, it returns ErrNewCopy. It is no error if they cannot be
// compared. Nothing is recorded then, so the next stream tries again.
func (a *applier) checkHash(ctx context.Context, content []byte) error {
	a.awaitsHash = false
	senderLacksState := len(content) == 0
	if senderLacksState {
		return nil
	}
	sent, err := decodeStateHash(content)
	if err != nil {
		return err
	}
	if a.wasComparedWith(sent.senderID) {
		return nil
	}

	ownSum, ownTime, err := a.db.hashAt(ctx, sent.rev, time.Unix(0, sent.unixNano))
	copyLacksState := errors.Is(err, engine.ErrHistoryGone)
	if copyLacksState {
		return nil
	}
	if err != nil {
		return err
	}
	otherKeysMayHaveExpired := ownTime != sent.unixNano
	if otherKeysMayHaveExpired {
		return nil
	}

	if ownSum != sent.sum {
		return fmt.Errorf("%s does not have the same keys and values, as after a repair with loss: %w", a.path, ErrNewCopy)
	}
	return a.db.changeManifest(ctx, func(next *manifest.Manifest) error {
		next.Set(settingCompared, a.pairWith(sent.senderID))
		return nil
	})
}

// checkSameCommit returns an error if the stream's last commit differs from the copy's commit with
// the same revision. It returns nil if the copy does not have that revision yet, or no longer keeps
// it.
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

// commitID returns the ID of the commit with a revision. If its record is no longer kept, the
// manifest may still have its stamp. The origin is then 0.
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
