package importer

import (
	"encoding/binary"
	"hash/maphash"
	"io"
	"slices"
	"sync"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// A repeat is a record with the same key as an earlier record of the input. Only one of the two is
// stored, so a key column that is not unique loses rows. An import has to know that before it
// commits, for an input of any size that it can read only once.
//
// A repeatFinder works like the Grace hash join. It reduces each record to a fingerprint, and
// appends that to one of 256 partitions, by the hash of the key. Full blocks of a partition go to a
// temporary file. All records with one key end up in the same partition, in their order, so count
// needs only the keys of one partition in memory at a time.

const (
	fingerprintSize = 16
	partitionCount  = 256
	blockSize       = 512 * fingerprintSize
	batchSize       = 16 << 10 // fingerprints
)

// A fingerprint stands for one record. A partition holds its fields in this order, little-endian.
type fingerprint struct {
	key     uint64 // a hash of the column family and the key
	content uint32 // a hash of the value and the expiry time
	number  uint32 // the position of the record in the input, from 1
}

func (p fingerprint) appendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, p.key)
	b = binary.LittleEndian.AppendUint32(b, p.content)
	return binary.LittleEndian.AppendUint32(b, p.number)
}

func decodeFingerprint(b []byte) fingerprint {
	return fingerprint{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint32(b[8:]), binary.LittleEndian.Uint32(b[12:])}
}

// A repeatFinder finds the repeats among the writes of an import. Call add for each write, then
// count, and then close.
type repeatFinder struct {
	seed maphash.Seed

	// add collects fingerprints in batch. A goroutine distributes the previous batch meanwhile, and
	// owns all the fields below until distributing is done.
	batch        []fingerprint
	distributing sync.WaitGroup

	previous   []fingerprint
	partitions [partitionCount]partition

	dir      string        // the directory of the temporary file
	file     *vfs.Unlinked // nil until the first block is full
	fileSize int64

	// staysInMemory is set once the file could not be created or written. That is no reason to
	// lose the input, so the partitions then grow instead.
	staysInMemory bool
}

type partition struct {
	blocks []int64 // the offsets of the full blocks in the file
	tail   []byte  // the fingerprints that follow those blocks
}

// repeats sums up the repeats of an input.
type repeats struct {
	count int64

	// firstDiffering is the number of the first repeat that has another value or expiry time than
	// the record that it replaces, and replaced is the number of that record. Both are 0 if all
	// repeats are identical.
	firstDiffering, replaced uint32
}

func (r repeats) losesData() bool { return r.firstDiffering > 0 }

func newRepeatFinder(dir string) *repeatFinder {
	return &repeatFinder{seed: maphash.MakeSeed(), dir: dir}
}

// fingerprintOf returns the fingerprint for the write of the record with the given number.
func (f *repeatFinder) fingerprintOf(w *engine.Write, number int64) fingerprint {
	key := maphash.String(f.seed, w.Key)
	if w.Family != "" {
		key = maphash.Comparable(f.seed, [2]uint64{key, maphash.String(f.seed, w.Family)})
	}
	content := maphash.Bytes(f.seed, w.Value)
	if !w.Expires.IsZero() {
		content += uint64(w.Expires.UnixMilli())
	}
	return fingerprint{key, uint32(content), uint32(number)}
}

// add takes the write of the record with the given number.
func (f *repeatFinder) add(w *engine.Write, number int64) {
	f.batch = append(f.batch, f.fingerprintOf(w, number))
	if len(f.batch) == batchSize {
		f.distributing.Wait()
		f.batch, f.previous = f.previous[:0], f.batch
		f.distributing.Go(func() { f.distribute(f.previous) })
	}
}

// distribute appends fingerprints to their partitions.
func (f *repeatFinder) distribute(records []fingerprint) {
	for _, record := range records {
		p := &f.partitions[record.key%partitionCount]
		p.tail = record.appendTo(p.tail)
		if len(p.tail) == blockSize && !f.staysInMemory {
			f.staysInMemory = f.spill(p) != nil
		}
	}
}

// spill moves the tail of a partition, which is a full block, to the file.
func (f *repeatFinder) spill(p *partition) (err error) {
	if f.file == nil {
		f.file, err = vfs.WriteUnlinked(f.dir, "keys", func(io.Writer) error { return nil })
		if err != nil {
			return err
		}
	}
	if _, err := f.file.WriteAt(p.tail, f.fileSize); err != nil {
		return err
	}
	p.blocks = append(p.blocks, f.fileSize)
	p.tail = p.tail[:0]
	f.fileSize += blockSize
	return nil
}

// count returns the repeats among all writes. It fails only if it cannot read its file.
func (f *repeatFinder) count() (found repeats, err error) {
	f.distributing.Wait()
	f.distribute(f.batch)

	latest := &latestByKey{slots: make([]fingerprint, 16)}
	block := make([]byte, blockSize)
	for _, p := range &f.partitions {
		latest.reset()
		for _, offset := range p.blocks {
			if _, err := f.file.ReadAt(block, offset); err != nil {
				return repeats{}, err
			}
			found.add(block, latest)
		}
		found.add(p.tail, latest)
	}
	return found, nil
}

// add counts the repeats among the next fingerprints of a partition. latest holds the earlier ones.
func (r *repeats) add(fingerprints []byte, latest *latestByKey) {
	for b := range slices.Chunk(fingerprints, fingerprintSize) {
		record := decodeFingerprint(b)
		if previous, isRepeat := latest.swap(record); isRepeat {
			r.addRepeat(record, previous)
		}
	}
}

// addRepeat counts a record that has the key of a previous one.
func (r *repeats) addRepeat(record, previous fingerprint) {
	r.count++
	isEarliest := !r.losesData() || record.number < r.firstDiffering
	if isEarliest && record.content != previous.content {
		r.firstDiffering, r.replaced = record.number, previous.number
	}
}

// maxRecentKeys limits a recentKeys to 4 MiB.
const maxRecentKeys = 1 << 17

// recentKeys finds the repeats of a live input as they arrive. Such an input may never end, so it
// starts afresh after maxRecentKeys keys, and misses the repeats of the earlier ones.
type recentKeys struct{ latest latestByKey }

// add takes the next record, and counts it in found if it is a repeat.
func (k *recentKeys) add(record fingerprint, found *repeats) {
	switch {
	case k.latest.slots == nil:
		k.latest.slots = make([]fingerprint, 16)
	case k.latest.used == maxRecentKeys:
		k.latest.reset()
	}
	if previous, isRepeat := k.latest.swap(record); isRepeat {
		found.addRepeat(record, previous)
	}
}

func (f *repeatFinder) close() {
	f.distributing.Wait()
	if f.file != nil {
		f.file.Close()
	}
}

// latestByKey holds the latest fingerprint of each key of one partition. It is a hash table with
// linear probing, because a map would make a large import about 5 % slower.
type latestByKey struct {
	slots []fingerprint // a power of two of them, at most half of which are not zero
	used  int
}

func (t *latestByKey) reset() {
	clear(t.slots)
	t.used = 0
}

// swap stores a fingerprint, and returns the previous one with the same key, if there was one.
func (t *latestByKey) swap(record fingerprint) (previous fingerprint, found bool) {
	if 2*t.used >= len(t.slots) {
		t.grow()
	}

	// The low bits of the hash are the same throughout a partition.
	mask := uint64(len(t.slots) - 1)
	i := (record.key / partitionCount) & mask
	for t.slots[i] != (fingerprint{}) && t.slots[i].key != record.key {
		i = (i + 1) & mask
	}

	previous = t.slots[i]
	t.slots[i] = record
	found = previous != fingerprint{}
	if !found {
		t.used++
	}
	return previous, found
}

func (t *latestByKey) grow() {
	old := t.slots
	*t = latestByKey{slots: make([]fingerprint, 2*len(old))}
	for _, record := range old {
		if record != (fingerprint{}) {
			t.swap(record)
		}
	}
}
