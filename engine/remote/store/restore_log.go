package store

import (
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/transfer"
)

// A restore into a new database (an installation, see restore_new.go) copies the log of a backup
// commit by commit. If earlier history is missing, the log begins with a base state: a record
// without changes that stands for the state at one revision (restore_state.go).
//
// The restore fails at a commit that is too large for the server. The exception is the opening of
// the log: the commits up to the first one with user data. The states before that commit have only
// sync metadata, so the history can do without them, and begin with a base state at that commit. To
// keep that choice, the restore holds back the records of the opening, for as long as they fit in
// one batch.

// The limits for the encoded changes of one transaction, in bytes.
const (
	// Redis accepts no string that is longer than maxRecordBytes.
	maxRecordBytes = 2 * maxBytes

	// A larger first transaction is restored as a base state, which saves memory on both sides.
	maxFirstRecordBytes = 32 << 20
)

// addLog adds the history of an image, which ends with the commit last.
func (in *installation) addLog(image *transfer.Image, last engine.Commit) error {
	// Unless the image ends with its own last commit, lastCommitOf has made one up.
	switch {
	case last.Rev == image.Rev:
		return in.addHistory(image)
	case last.Skipped == 0:
		in.beginWithBaseState(last, baseAfterRestoreID)
		return nil
	}
	if err := in.addHistory(image); err != nil {
		return err
	}
	return in.addRecord(EncodedRecord{Commit: last, ID: restoredID(&last)})
}

// addHistory adds the commits that an image has.
func (in *installation) addHistory(image *transfer.Image) error {
	// The outline says where the history begins: Base is the state before the image's first commit.
	outline := image.Outline
	in.keysEndedBy = outline.Expired
	if outline.Base == emptyRev {
		return in.addWholeLog(image)
	}

	id := baseAfterRestoreID
	isCutByTrim := outline.IsTrimmed
	if isCutByTrim {
		id = baseAfterTrimID
	}
	in.beginWithBaseState(engine.Commit{Rev: outline.Base, Stamp: outline.Stamp}, id)
	return image.Log(in.addCommit)
}

// beginWithBaseState makes the history begin with the state after a commit. A record without
// changes stands for that state, and replaces the records in the batch. No record may have been
// sent yet.
func (in *installation) beginWithBaseState(c engine.Commit, id string) {
	in.first = c.Rev
	in.records = []EncodedRecord{{Commit: c, ID: id}}

	// The time must be positive, because firstLogged looks for a base state only in a trimmed log.
	date := earlier(c.Stamp.Time(), in.store.options.Now())
	in.keysEndedBy = time.UnixMilli(max(in.keysEndedBy.UnixMilli(), date.UnixMilli(), 1))
}

// addWholeLog adds a log that begins with the empty database. Only such a log has an opening.
func (in *installation) addWholeLog(image *transfer.Image) error {
	in.first = 1
	isPastOpening := false
	return image.Log(func(c engine.Commit, changes iter.Seq[transfer.Change]) (err error) {
		if isPastOpening {
			return in.addCommit(c, changes)
		}
		isPastOpening, err = in.addOpeningCommit(c, changes)
		return err
	})
}

// addCommit adds a commit that the history cannot do without.
func (in *installation) addCommit(c engine.Commit, changes iter.Seq[transfer.Change]) error {
	encoded, fits := encodeCommit(c, changes)
	if !fits {
		return commitTooLarge(c.Rev)
	}
	return in.addRecord(encoded.record)
}

// addOpeningCommit adds a commit of the opening. The opening ends with a commit that has user data,
// is too large, or does not fit in the batch. addOpeningCommit then sends the opening, or a base
// state in its place, and reports isLast.
func (in *installation) addOpeningCommit(c engine.Commit, changes iter.Seq[transfer.Change]) (isLast bool, err error) {
	encoded, fits := encodeCommit(c, changes)
	if !fits {
		return true, in.sendOpeningAsBaseState(c)
	}
	if !encoded.hasUserData && in.hasRoom(encoded.record.cost()) {
		return false, in.addRecord(encoded.record)
	}

	in.records = append(in.records, encoded.record)
	err = in.sendOpening()
	if errors.Is(err, engine.ErrTooLarge) {
		return true, in.sendOpeningAsBaseState(c)
	}
	return true, err
}

// sendOpening sends the records of the batch. Unlike flush, it uses a single step, so the log is
// still empty if the server refuses them.
func (in *installation) sendOpening() error {
	records := in.records
	in.records, in.size = nil, 0
	return in.sendRecords(records)
}

// sendOpeningAsBaseState replaces the opening with the state after its last commit.
func (in *installation) sendOpeningAsBaseState(last engine.Commit) error {
	in.beginWithBaseState(last, baseAfterRestoreID)
	return in.sendOpening()
}

// An encodedCommit is a commit of an image, ready for the server.
type encodedCommit struct {
	record      EncodedRecord
	hasUserData bool // the commit changes more than sync metadata
}

// encodeCommit encodes a commit, unless it exceeds the limits for a transaction.
func encodeCommit(c engine.Commit, changes iter.Seq[transfer.Change]) (encoded encodedCommit, fits bool) {
	textLimit := maxRecordBytes
	if c.Rev == 1 {
		textLimit = maxFirstRecordBytes
	}

	var text strings.Builder
	var keys, valueBytes int
	for change := range changes {
		text.WriteString(EncodeChanges([]Change{Change(change)}))
		keys++
		valueBytes += change.New.Size
		if keys > maxKeys || valueBytes > maxBytes || text.Len() > textLimit {
			return encodedCommit{}, false
		}
		encoded.hasUserData = encoded.hasUserData || !change.IsSyncMetadata()
	}

	encoded.record = EncodedRecord{Commit: c, ID: restoredID(&c), Changes: text.String()}
	return encoded, true
}

func commitTooLarge(rev engine.Rev) error {
	return fmt.Errorf("%w: the transaction of revision %d is too large for the server", transfer.ErrPartialHistory, rev)
}
