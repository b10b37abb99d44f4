package table

import (
	"bufio"
	"cmp"
	"context"
	"hash/crc32"
	"io"
	"runtime/debug"

	"kvsh/engine"
	"kvsh/engine/internal/pipeline"
)

// A snapshot is a table that serves as a backup. Its blocks hold the state of the database at one
// revision. A snapshot with history also holds the retained log and the older versions, in two
// sections between the last page of the index and the top index (see table.go):
//
//	header | blocks and pages | LogSection | VersionsSection | top index | properties | footer
//
// The offsets of the sections are not stored, but computed backwards from the top index. For that,
// the properties (see info.go) have six more numbers after the usual ones:
//
//	History.From, History.Stamp
//	stored length and checksum of LogSection
//	stored length and checksum of VersionsSection

// flagHistory in the header marks a snapshot with history.
const flagHistory = 1 << 0

// A Section is a part of the history in a snapshot. It is stored as one DEFLATE stream of log frames.
type Section int

// The sections, in the order of the file.
const (
	// LogSection holds the retained records, exactly as they are in the log.
	LogSection Section = iota

	// VersionsSection holds the retained versions that are not in the blocks, such as overwritten
	// values and tombstones. They are sorted as in a table, and each is one log record.
	VersionsSection

	sectionCount
)

// A History says where the history in a snapshot begins. It is zero if the snapshot has none.
type History struct {
	From  engine.Rev   // the revision of the first record; at least 1
	Stamp engine.Stamp // the commit timestamp of the revision before From
}

// A storedSection has the length and the CRC-32 of a section after compression.
type storedSection struct{ size, sum uint64 }

// HasHistory reports whether the table is a snapshot with history.
func (p *Info) HasHistory() bool { return p.flags&flagHistory != 0 }

// historyNumbers returns the properties that flagHistory adds.
func (p *Info) historyNumbers() []*uint64 {
	numbers := []*uint64{(*uint64)(&p.History.From), (*uint64)(&p.History.Stamp)}
	for i := range p.sections {
		numbers = append(numbers, &p.sections[i].size, &p.sections[i].sum)
	}
	return numbers
}

// AddSection adds a section with the bytes that fill writes. If Options.History is set, call it for each section in order, after
// the last Add.
func (w *Writer) AddSection(section Section, fill func(io.Writer) error) error {
	if w.e != nil {
		return w.e
	}

	w.endVersions()
	start := w.out.offset()
	encoder := &sectionEncoder{out: &w.out, compressing: pipeline.New[[]byte](true)}
	defer encoder.compressing.Stop()

	w.e = fill(encoder)
	if w.e == nil {
		w.e = encoder.close()
	}
	w.info.sections[section] = storedSection{size: uint64(w.out.offset() - start), sum: uint64(encoder.sum)}
	return w.e
}

// sectionChunkSize is how many bytes of a section are compressed in one job.
const sectionChunkSize = 256 << 10

// A sectionEncoder compresses a section into a table. One chunk is compressed while the caller prepares the next.
type sectionEncoder struct {
	out         *tableOutput
	sum         uint32                    // the CRC-32 of the section's bytes in out
	next        []byte                    // the chunk that is being filled
	compressing pipeline.Pipeline[[]byte] // has at most one job

	// While a job is running, only that job may use these buffers.
	chunk, compressed []byte
}

func (e *sectionEncoder) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		n := min(len(rest), sectionChunkSize-len(e.next))
		e.next, rest = append(e.next, rest[:n]...), rest[n:]
		if len(e.next) < sectionChunkSize {
			break
		}
		if err := e.compressNext(false); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// compressNext starts the job for the chunk that was being filled.
func (e *sectionEncoder) compressNext(isLast bool) error {
	if err := e.drain(); err != nil {
		return err
	}
	e.chunk, e.next = e.next, e.chunk[:0]
	e.compressing.Add(len(e.chunk), func() []byte { return compressInto(e.compressed, e.chunk, isLast) })
	return nil
}

// drain waits for the running job, if any, and moves the compressed bytes to the table.
func (e *sectionEncoder) drain() error {
	if !e.compressing.IsEmpty() {
		e.compressed = e.compressing.Take()
		e.sum = crc32.Update(e.sum, crc32.IEEETable, e.compressed)
		e.out.put(e.compressed)
	}
	return e.out.e
}

// close ends the DEFLATE stream, and moves its last bytes to the table.
func (e *sectionEncoder) close() error { return cmp.Or(e.compressNext(true), e.drain()) }

// checkHistory checks the properties of the history, so that later code can trust the offsets of the sections.
func (t *Table) checkHistory() error {
	if !t.Info.HasHistory() {
		return nil
	}
	from := t.Info.History.From
	isInRange := from > 0 && from-1 <= t.Info.SnapshotRev
	if t.Info.Kind != KindSnapshot || !isInRange {
		return t.Corrupt(t.PropOff, "the history does not lead to the state")
	}

	// The sections must fit between the header and the top index.
	room := uint64(t.topOff - tableHeaderSize)
	for _, s := range t.Info.sections {
		if s.size > room {
			return t.Corrupt(t.PropOff, "the history does not fit into the file")
		}
		room -= s.size
	}
	return nil
}

// SectionOffset returns where a section begins. In a table without history, the sections are empty.
func (t *Table) SectionOffset(section Section) int64 {
	offset := t.topOff
	for _, s := range t.Info.sections[section:] {
		offset -= int64(s.size)
	}
	return offset
}

// OpenSection returns the uncompressed content of a section. Only Verify compares its checksum.
func (t *Table) OpenSection(ctx context.Context, section Section) io.Reader {
	return newInflater(t.openStored(ctx, section))
}

// openStored returns the bytes of a section as they are in the file, still compressed.
func (t *Table) openStored(ctx context.Context, section Section) io.Reader {
	in := &sectionInput{ctx: ctx, t: t, offset: t.SectionOffset(section), end: t.SectionOffset(section + 1)}
	return bufio.NewReaderSize(in, 64<<10)
}

// A sectionInput reads the stored bytes of a section.
type sectionInput struct {
	ctx         context.Context
	t           *Table
	offset, end int64
}

func (in *sectionInput) Read(p []byte) (n int, err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	if in.offset == in.end {
		return 0, io.EOF
	}
	n = copy(p, in.t.bytesAt(in.offset, min(int64(len(p)), in.end-in.offset)))
	in.offset += int64(n)
	return n, in.ctx.Err()
}

// verifySections compares the checksums of the sections.
func (t *Table) verifySections(ctx context.Context) error {
	if !t.Info.HasHistory() {
		return nil
	}
	for section := range sectionCount {
		sum := crc32.NewIEEE()
		if _, err := io.Copy(sum, t.openStored(ctx, section)); err != nil {
			return err
		}
		if uint64(sum.Sum32()) != t.Info.sections[section].sum {
			return t.Corrupt(t.SectionOffset(section), "checksum mismatch in the history")
		}
	}
	return nil
}
