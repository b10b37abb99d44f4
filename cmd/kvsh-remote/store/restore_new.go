package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/manifest"
	"kvsh/engine/setting"
	"kvsh/engine/transfer"
)

// A restore into a new database commits no transactions. It writes the versions and the log as they are, in a chain of Steps.
// From the first step on, the head has its final revision and stamp, and says that the whole log is trimmed. So a client that
// waits for the restore never sees a revision that disappears again.

// revisionBump is how far above the backup a database without its history continues, as with etcd's --bump-revision. Clients may
// remember revisions that were committed after the backup, and these must not be used again.
const revisionBump = 1_000_000

// The limits for the encoded changes of one transaction, in bytes.
const (
	maxRecordBytes      = 2 * maxBytes // Redis accepts no longer string.
	maxFirstRecordBytes = 32 << 20     // A larger first transaction is restored as a state, which saves memory on both sides.
)

// A Step is an atomic part of a restore into a new database. The server remembers the ID of the last one. So a step that is sent
// twice counts once, and no step can follow one that a failover has lost.
type Step struct {
	ID    string
	After string // the ID of the previous step; "" for a first step, which ends any other restore
	Since Head   // Newest and Stamp must be unchanged, and unless they are 0, UnfinishedKey must exist

	Clears   bool           // first remove all versions and the log, even if the server is full
	Versions []engine.Entry // of keys that have no version yet
	Records  []EncodedRecord
	Settings map[string]string
	Ends     bool // remove UnfinishedKey
	Head     Head // the new head, without its ID; if Newest is 0, the database no longer exists
}

// An EncodedRecord is a Record with the result of EncodeChanges.
type EncodedRecord struct {
	engine.Commit
	ID, Changes string
}

// Restore creates the database, or starts an unfinished Restore again. The keys keep their revisions and stamps. If the server
// cannot take the history of the image, the error is a transfer.ErrPartialHistory, and the name stays new.
func (s *Store) Restore(ctx context.Context, image *transfer.Image) error {
	if err := s.use(ctx); err != nil {
		return err
	}
	defer s.users.Done()
	ctx = asRestore(ctx)
	before, isNew, err := s.inspectTarget(ctx)
	if err != nil {
		return err
	}
	if !isNew {
		return ErrInterleaved
	}
	last, err := s.lastCommitOf(ctx, image)
	if err != nil {
		return err
	}
	in := &installation{s: s, ctx: ctx, head: before}
	if err := in.clear(last.Rev, last.Stamp); err != nil {
		return err
	}
	if before.Newest == 0 && s.o.Created != nil {
		s.o.Created()
	}
	err = in.fill(image, last)
	isRefused := errors.Is(err, transfer.ErrPartialHistory)
	if isRefused && before.Newest == 0 && in.send(Step{Clears: true, Ends: true}) == nil {
		return err
	}
	if isRefused || errors.Is(err, ErrFull) {
		_ = in.clear(last.Rev, last.Stamp) // Other databases need the room. If this fails, the next restore or compact does it.
	}
	return unfinishedError(err)
}

// lastCommitOf returns the commit at which a restore ends.
func (s *Store) lastCommitOf(ctx context.Context, image *transfer.Image) (engine.Commit, error) {
	if image.Log != nil && image.Rev > 0 {
		return engine.Commit{Rev: image.Rev, Stamp: image.Stamp}, nil
	}
	message, err := engine.MessageOf(ctx)
	c := engine.Commit{Rev: image.Rev + revisionBump, Stamp: image.Stamp.Next(s.o.Now()), Author: s.o.Author, Message: message}
	if image.Log != nil {
		c.Rev = 1 // The source has no commit, but a database on a server needs one to exist.
	}
	return c, err
}

// An installation is the state of Store.Restore.
type installation struct {
	s        *Store
	ctx      context.Context
	lastStep string
	head     Head // after lastStep

	first   engine.Rev // the final Head.First
	trimmed time.Time  // the final Head.Trimmed

	// isOpening means that no record has been sent, and that the states so far have only sync metadata. So the history can still
	// begin with the state after the next transaction.
	isOpening bool

	// These have not been sent yet.
	versions []engine.Entry
	records  []EncodedRecord
	size     int // in bytes
}

// send adds a step to the chain.
func (in *installation) send(step Step) error {
	step.ID, step.After, step.Since = rand.Text(), in.lastStep, in.head
	err := in.s.b.Install(in.ctx, &step)
	if err == nil {
		in.lastStep, in.head = step.ID, step.Head
	}
	return err
}

// clear leaves a database that has nothing but the marker of an unfinished restore.
func (in *installation) clear(rev engine.Rev, stamp engine.Stamp) error {
	marker := markerOf(intoNew)
	marker.Rev, marker.Stamp = rev, stamp
	return in.send(Step{Clears: true, Versions: []engine.Entry{marker}, Head: Head{First: rev + 1, Newest: rev, Stamp: stamp}})
}

// fill writes the image, and ends the restore.
func (in *installation) fill(image *transfer.Image, last engine.Commit) error {
	if err := image.Newest(in.addVersion); err != nil {
		return err
	}
	if err := in.flush(); err != nil {
		return err
	}
	if err := in.addLog(image, last); err != nil {
		return err
	}
	if err := in.flush(); err != nil {
		return err
	}
	erasures, _ := manifest.EncodeErasures(image.Outline.Erasures, in.first) // They have fitted into the backup.
	return in.send(Step{
		Settings: map[string]string{setting.Keep: image.Keep, identitySetting: image.Identity, erasedSetting: erasures},
		Ends:     true,
		Head:     Head{First: in.first, Newest: last.Rev, Stamp: last.Stamp, Trimmed: in.trimmed},
	})
}

func (in *installation) addVersion(e engine.Entry) error {
	err := in.makeRoom(len(e.Key) + e.Size + writeCost)
	in.versions = append(in.versions, e)
	return err
}

func (in *installation) addLog(image *transfer.Image, last engine.Commit) error {
	if last.Rev != image.Rev {
		in.records = append(in.records, in.beginWithState(last, restoredStateID))
		return nil
	}
	o := image.Outline
	in.first, in.trimmed = 1, o.Expired
	if o.Base > 0 {
		id := restoredStateID
		if o.IsTrimmed {
			id = trimmedStateID
		}
		in.records = append(in.records, in.beginWithState(engine.Commit{Rev: o.Base, Stamp: o.Stamp}, id))
	}
	in.isOpening = o.Base == 0
	err := image.Log(in.addCommit)
	in.isOpening = false
	return err
}

// beginWithState makes the history begin with the state after a commit, and returns the first record of the log.
func (in *installation) beginWithState(c engine.Commit, id string) EncodedRecord {
	in.first = c.Rev
	date := earlier(c.Stamp.Time(), in.s.o.Now())
	in.trimmed = time.UnixMilli(max(in.trimmed.UnixMilli(), date.UnixMilli(), 1)) // See firstLogged.
	return EncodedRecord{Commit: c, ID: id}
}

func (in *installation) addCommit(c engine.Commit, changes iter.Seq[transfer.Change]) error {
	limit := maxRecordBytes
	if c.Rev == 1 {
		limit = maxFirstRecordBytes
	}
	var text strings.Builder
	keys, written, hasData := 0, 0, false
	for change := range changes {
		text.WriteString(EncodeChanges([]Change{Change(change)}))
		keys, written = keys+1, written+change.New.Size
		hasData = hasData || !change.IsSyncMetadata()
		if keys > maxKeys || written > maxBytes || text.Len() > limit {
			return in.sendTooLarge(c)
		}
	}
	record := EncodedRecord{Commit: c, ID: "-", Changes: text.String()}
	size := len(c.Author) + len(c.Message) + text.Len() + entryCost
	if in.isOpening && (hasData || !in.hasRoom(size)) {
		if err := in.sendOpening(append(in.records, record)); !errors.Is(err, engine.ErrTooLarge) {
			return err
		}
		return in.sendTooLarge(c)
	}
	err := in.makeRoom(size)
	in.records = append(in.records, record)
	return err
}

// sendOpening sends the first records of the log in one step, in place of the records that are waiting.
func (in *installation) sendOpening(records []EncodedRecord) error {
	err := in.send(Step{Records: records, Head: in.head})
	if err == nil {
		in.isOpening, in.records, in.size = false, nil, 0
	}
	return err
}

// sendTooLarge handles a transaction whose changes the server cannot take. Only the first one with data can do without them, because
// the states before it are empty.
func (in *installation) sendTooLarge(c engine.Commit) error {
	if !in.isOpening {
		return fmt.Errorf("%w: the transaction of revision %d is too large for the server", transfer.ErrPartialHistory, c.Rev)
	}
	return in.sendOpening([]EncodedRecord{in.beginWithState(c, restoredStateID)})
}

// hasRoom reports whether the next step can take an item of some bytes.
func (in *installation) hasRoom(size int) bool {
	return len(in.versions)+len(in.records) < batchKeys && in.size+size <= batchBytes
}

// makeRoom reserves some bytes in the next step.
func (in *installation) makeRoom(size int) (err error) {
	if !in.hasRoom(size) {
		err = in.flush()
	}
	in.size += size
	return err
}

func (in *installation) flush() error {
	versions, records := in.versions, in.records
	in.versions, in.records, in.size = nil, nil, 0
	err := sendInParts(versions, func(part []engine.Entry) error { return in.send(Step{Versions: part, Head: in.head}) }, keyTooLarge)
	if err != nil {
		return err
	}
	return sendInParts(records,
		func(part []EncodedRecord) error { return in.send(Step{Records: part, Head: in.head}) },
		func(r EncodedRecord) error { return in.sendTooLarge(r.Commit) })
}
