package local

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// An applier is the half of Receive that commits the transactions of a stream to an open replica,
// here called the copy. replication_stream.go describes the parts of a stream.
//
// It collects complete transactions in a batch, which shares one fsync. The batch is committed when
// it is full, when no more input is buffered, or when a hash, the end or an error arrives. Then the
// applier acknowledges the newest revision to the sender. Each transaction keeps its revision and
// its stamp, so the two logs stay comparable.
type applier struct {
	stream *streamReader
	db     *DB
	path   string     // the path that messages give for the copy
	newest engine.Rev // the newest revision of db

	// answers takes the acknowledgments for the sender. It is nil if none are to be sent.
	answers io.Writer

	// awaitsHash means that the sender was asked for a hash of its keys and values, which has not
	// arrived yet. See replication_verify.go.
	awaitsHash bool

	// A large transaction arrives in several parts, which largeTx collects in tables. It is nil
	// between such transactions.
	largeTx *manifest.RunWriter

	// The transactions in batch are complete, and will be committed together.
	batch      []receivedTx
	batchBytes int
}

// A receivedTx is a transaction that has arrived. Its writes are in table if it is large, and
// otherwise in ops.
type receivedTx struct {
	log.Record
	ops   []log.Operation
	table *manifest.RunWriter
}

// endOfStream is a revision that no stream reaches.
const endOfStream engine.Rev = math.MaxUint64

// applyUpTo reads and commits the transactions up to revision goal, or to the end of the stream if
// that comes first.
func (a *applier) applyUpTo(ctx context.Context, goal engine.Rev) error {
	defer func() {
		a.largeTx.Close()
		a.closeTables()
	}()

	hasEnded := false
	for a.stream.last.rev < goal {
		kind, content, err := a.stream.readPart()
		if err != nil {
			return a.commitAndFail(ctx, err)
		}

		switch kind {
		case partEnd:
			hasEnded = true
			err = a.applyEnd(ctx, content)
		case partHash:
			err = a.applyHash(ctx, content)
		default:
			err = a.applyRecord(ctx, kind, content, goal)
		}
		if err != nil {
			return err
		}

		// A requested hash may still follow the end.
		if hasEnded && !a.awaitsHash {
			return a.checkSameCommit()
		}
	}
	return nil
}

// commitAndFail commits the transactions that arrived before an error. It returns that error,
// unless the commit fails too.
func (a *applier) commitAndFail(ctx context.Context, cause error) error {
	if err := a.commitBatch(ctx); err != nil {
		return err
	}
	return cause
}

// applyEnd commits the batch at the end of the stream, and checks the hash if the end has one.
func (a *applier) applyEnd(ctx context.Context, hash []byte) error {
	if len(hash) > 0 {
		return a.applyHash(ctx, hash)
	}
	return a.commitBatch(ctx)
}

// applyHash commits the batch, and compares the copy with the sender's hash.
func (a *applier) applyHash(ctx context.Context, hash []byte) error {
	if err := a.commitBatch(ctx); err != nil {
		return err
	}
	return a.checkHash(ctx, hash)
}

// applyRecord handles a part that holds a transaction, or a piece of one. It then commits the
// batch, unless the batch has room and more input is waiting.
func (a *applier) applyRecord(ctx context.Context, kind byte, content []byte, goal engine.Rev) error {
	if err := a.addPart(ctx, kind, content); err != nil {
		return a.commitAndFail(ctx, err)
	}

	isAtGoal := a.stream.last.rev == goal
	isBatchFull := a.batchBytes >= maxGroupSize || len(a.batch) >= maxGroupRecords
	if isAtGoal || isBatchFull || a.stream.mayBlock() {
		return a.commitBatch(ctx)
	}
	return nil
}

// addPart adds a transaction to the batch, or a part of a large transaction to a.largeTx.
func (a *applier) addPart(ctx context.Context, kind byte, content []byte) error {
	record, err := a.stream.parseRecord(kind, content)
	if err != nil {
		return err
	}

	// Skip the transactions that the copy has, but check that its newest is the sender's too.
	switch {
	case record.Rev < a.newest:
		return nil
	case record.Rev == a.newest:
		return a.checkSameCommit()
	}

	// A fork can only begin a commit group.
	if record.Skipped > 0 {
		if err := a.commitBatch(ctx); err != nil {
			return err
		}
	}

	// partMore means that more pieces follow. Such a transaction may not fit in memory.
	if kind == partMore && a.largeTx == nil {
		if err := manifest.MakeFolders(a.db.dir, table.Dir); err != nil {
			return err
		}
		a.largeTx = a.db.newTableWriter(table.KindIngest)
	}
	tx := receivedTx{Record: record, table: a.largeTx}
	if err := tx.collectWrites(); err != nil {
		return err
	}
	if kind == partMore {
		return nil
	}

	// The transaction is complete, so the batch takes over its table.
	if tx.table != nil {
		if err := tx.table.Finish(); err != nil {
			return err
		}
		a.largeTx = nil
	}
	a.batch = append(a.batch, tx)
	a.batchBytes += len(content)
	return nil
}

// collectWrites checks the operations in the record, and adds them to t.table or t.ops.
func (t *receivedTx) collectWrites() error {
	// The versions in the table need no revision. They get it from the record that adds (ingests)
	// the table.
	noRev := log.Record{}
	err := t.Each(func(op *log.Operation) error {
		if !isValidInStream(op) {
			return ErrStream
		}
		if t.table == nil {
			t.ops = append(t.ops, *op)
			return nil
		}
		v := view.VersionOf(&noRev, op)
		return t.table.Add(&v)
	})
	if errors.Is(err, engine.ErrDamaged) {
		return ErrStream
	}
	return err
}

// isValidInStream reports whether an operation writes a valid key. A reference to a table is
// invalid, because a sender transmits the table's writes instead.
func isValidInStream(op *log.Operation) bool {
	if op.Op == log.OpIngest {
		return false
	}
	return engine.CheckFamily(string(op.Family)) == nil && engine.CheckKey(string(op.Key)) == nil
}

// commitBatch commits the batch with one fsync, and acknowledges it.
func (a *applier) commitBatch(ctx context.Context) error {
	if len(a.batch) == 0 {
		return nil
	}

	hasIngested := false
	newest, err := a.db.inCommitGroup(ctx, func(group *commitGroup) (_ engine.Rev, err error) {
		hasIngested, err = a.addBatchTo(group)
		return group.rev, err
	})
	a.closeTables()
	a.batch, a.batchBytes = a.batch[:0], 0
	if err != nil {
		return err
	}

	a.newest = newest
	if err := acknowledge(a.answers, newest); err != nil {
		return err
	}

	// A flush lists the new tables in MANIFEST.
	if hasIngested {
		a.db.flushAndMaintain(ctx)
	} else {
		a.db.maintainIfDue(ctx)
	}
	return nil
}

// addBatchTo adds the batch to a commit group, and reports whether it has added tables to the copy.
func (a *applier) addBatchTo(group *commitGroup) (hasIngested bool, err error) {
	if err := a.checkReplica(); err != nil {
		return false, err
	}

	// group.rev is the newest revision of the copy, read under the write lock. It may be ahead of
	// a.newest.
	for i := range a.batch {
		tx := &a.batch[i]
		switch {
		case tx.Rev == group.rev && tx.Stamp != group.stamp:
			return false, divergedError(a.path, tx.Rev)
		case tx.Rev <= group.rev:
			// Another Receive has written this transaction.
			continue
		case tx.Previous() != group.rev:
			return false, ErrStream
		}

		if tx.Skipped > 0 {
			if err := group.addFork(a.db, tx.Record); err != nil {
				return false, err
			}
			continue
		}
		if tx.table != nil {
			hasIngested = true
			tx.ops, err = ingest(tx.table)
			if err != nil {
				return false, err
			}
		}
		group.addRecord(tx.Record, tx.ops)
	}
	return hasIngested, nil
}

// checkReplica returns an error if the setting replica is off. The caller holds the write lock.
func (a *applier) checkReplica() error {
	if isReplica(a.db.writer.man) {
		return nil
	}
	return fmt.Errorf("%s is %w", a.path, ErrIndependent)
}

// closeTables deletes the tables of the batch that were not committed.
func (a *applier) closeTables() {
	for i := range a.batch {
		a.batch[i].table.Close()
	}
}

// acknowledge tells the sender which revision is durable, unless answers is nil. A replica
// fsyncs every commit, whatever its setting fsync is.
func acknowledge(answers io.Writer, durable engine.Rev) error {
	if answers == nil {
		return nil
	}
	return writeAnswer(answers, durable)
}

// writeAnswer writes a revision and its CRC-32 to the sender.
func writeAnswer(answers io.Writer, rev engine.Rev) error {
	le := binary.LittleEndian
	b := le.AppendUint64(nil, uint64(rev))
	_, err := answers.Write(le.AppendUint32(b, crc32.ChecksumIEEE(b)))
	return err
}
