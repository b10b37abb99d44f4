package local

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// A round is a group of transactions that are committed together. The process holds the write lock
// from the first to the commit.
type round struct {
	start   log.Position // the end of the log before the round
	durable bool         // all records before the round are on the disk
	rev     engine.Rev   // of the newest record, like the three fields below
	sum     uint32
	noSum   bool // sum is not known
	stamp   engine.Stamp
	records [][]byte        // the encoded records
	size    int64           // of the records, in bytes
	pending []table.Version // what the records write, in order
	mem     table.Memtable  // the first inMem versions of pending, for later transactions of the round
	inMem   int
	ingests []log.Record // the records that ingest tables

	ingested int64 // size of those tables, in bytes

	done chan struct{} // closed when err is set
	err  error
}

// A turn is a mutex for which a goroutine can stop waiting. Goroutines get it in the order in which
// they have asked for it.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

// add adds the next record to the round. It sets the fields of rec that depend on the log: the
// revision, the checksum of the previous record, and the flags.
func (r *round) add(rec log.Record, ops []log.Operation) {
	rec.Rev, rec.Prev, rec.Flags = r.rev+1, r.sum, 0
	if len(r.records) == 0 && r.durable {
		rec.Flags |= log.FlagAllDurable
	}
	if r.noSum {
		rec.Prev = 0
	}
	r.pending = slices.Grow(r.pending, len(ops))
	data, sum := log.AppendRecord(nil, &rec, ops)
	r.records = append(r.records, data)
	r.size += int64(len(data))
	r.rev, r.sum, r.noSum, r.stamp = rec.Rev, sum, false, rec.Stamp
	for i := range ops {
		if ops[i].Op == log.OpIngest {
			rec.Body, rec.Count = log.AppendOperation(nil, &ops[i]), 1
			r.ingests = append(r.ingests, rec)
			r.ingested += ops[i].Table.Size
			continue
		}
		v := view.VersionOf(&rec, &ops[i])
		r.pending = append(r.pending, v)
	}
}

// memory returns the pending versions as a memtable. It fills the memtable only now, because most
// transactions are the last of their round and nobody reads what they write.
func (r *round) memory() *table.Memtable {
	for ; r.inMem < len(r.pending); r.inMem++ {
		r.mem.Add(r.pending[r.inMem])
	}
	return &r.mem
}

// When a round reaches one of these limits, it is committed even if more transactions are waiting.
const (
	maxRoundSize    = 8 << 20
	maxRoundRecords = 1024
)
