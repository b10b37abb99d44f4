package local

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
)

// A streamReader reads and verifies the stream that Send writes. The stream is a header followed by
// parts, each with a kind, a length and a running checksum. replication_stream.go describes the
// format.
type streamReader struct {
	in  *bufio.Reader
	sum uint32 // the checksum of the stream so far

	// These fields come from the header.
	version      byte
	databaseID   [16]byte
	readsAnswers bool // whether the sender listens to the receiver

	// notes are the sender's forgets. readStart sets them.
	notes []forgetNote

	// last is the newest commit that has arrived completely. At first, it is the commit after which
	// the stream starts.
	last commitID
}

// openStream reads the header of a stream.
func openStream(in io.Reader) (*streamReader, error) {
	const bufferSize = 256 << 10
	buffered := bufio.NewReaderSize(in, bufferSize)

	header := make([]byte, streamHeaderSize)
	_, err := io.ReadFull(buffered, header)
	if err != nil || !bytes.HasPrefix(header, []byte(streamMagic)) {
		return nil, ErrStream
	}
	version := header[headerVersionAt]
	if version != streamVersion && version != versionWithoutNotes {
		return nil, fmt.Errorf("the input: %w", engine.ErrNewer)
	}

	return &streamReader{
		in:           buffered,
		sum:          crc32.ChecksumIEEE(header),
		version:      version,
		databaseID:   [16]byte(header[headerIDAt:]),
		readsAnswers: header[headerAnswersAt] == 1,
	}, nil
}

// readStart reads the parts up to the start. It sets r.last, and returns the sender's newest
// revision.
func (r *streamReader) readStart() (senderNewest engine.Rev, err error) {
	var encodedNotes []byte
	kind, content, err := r.readPart()
	for err == nil && kind == partNotes {
		encodedNotes = append(encodedNotes, content...)
		kind, content, err = r.readPart()
	}
	if err != nil {
		return 0, err
	}

	if len(encodedNotes) > 0 {
		notes, ok := decodeNotes(encodedNotes)
		if !ok {
			return 0, ErrStream
		}
		r.notes = notes
	}
	if kind != partStart || len(content) != startSize {
		return 0, ErrStream
	}

	le := binary.LittleEndian
	r.last = commitID{
		rev:    engine.Rev(le.Uint64(content)),
		stamp:  engine.Stamp(le.Uint64(content[8:])),
		origin: le.Uint64(content[16:]),
	}
	return engine.Rev(le.Uint64(content[24:])), nil
}

// parseRecord decodes a part that must belong to the next transaction. If the part completes that
// transaction, it advances r.last.
func (r *streamReader) parseRecord(kind byte, content []byte) (rec log.Record, err error) {
	if kind != partMore && kind != partRecord {
		return rec, ErrStream
	}
	if err := rec.Parse(content); err != nil || rec.Previous() != r.last.rev {
		return rec, ErrStream
	}
	if kind == partRecord {
		r.last = commitID{rec.Rev, rec.Stamp, rec.Origin}
	}
	return rec, nil
}

// mayBlock reports whether the buffered input is used up, so that the next read may wait for the
// sender.
func (r *streamReader) mayBlock() bool { return r.in.Buffered() == 0 }

// readPart reads the next part and verifies its checksum. The caller may keep content. If the input
// ends before the part does, the error is io.ErrUnexpectedEOF.
func (r *streamReader) readPart() (kind byte, content []byte, err error) {
	head, err := r.readBytes(partHeadSize)
	if err != nil {
		return 0, nil, err
	}
	n := binary.LittleEndian.Uint32(head[1:])
	if n > maxPartSize {
		return 0, nil, ErrStream
	}
	content, err = r.readBytes(int(n) + partChecksumSize)
	if err != nil {
		return 0, nil, err
	}

	r.sum = crc32.Update(r.sum, crc32.IEEETable, head)
	r.sum = crc32.Update(r.sum, crc32.IEEETable, content[:n])
	if binary.LittleEndian.Uint32(content[n:]) != r.sum {
		return 0, nil, ErrStream
	}
	return head[0], content[:n], nil
}

// readBytes reads n bytes. n comes from the stream and may be damaged, so the buffer grows as the
// data arrives and is not allocated in full at once.
func (r *streamReader) readBytes(n int) ([]byte, error) {
	b := make([]byte, 0, min(n, 2*sendSize))
	for len(b) < n {
		b = slices.Grow(b, 1)
		more, err := io.ReadFull(r.in, b[len(b):min(n, cap(b))])
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
		b = b[:len(b)+more]
	}
	return b, nil
}

// A snapshotReader is an io.Reader of the snapshot at the start of a stream, which is spread over
// any number of parts.
type snapshotReader struct {
	stream *streamReader
	rest   []byte // the unread bytes of the current part
	done   bool   // whether the empty part that ends the snapshot has arrived
}

func (s *snapshotReader) Read(b []byte) (int, error) {
	if len(s.rest) == 0 && !s.done {
		kind, content, err := s.stream.readPart()
		if err != nil {
			return 0, err
		}
		if kind != partSnapshot {
			return 0, ErrStream
		}
		s.rest = content
		s.done = len(content) == 0
	}
	if s.done {
		return 0, io.EOF
	}

	n := copy(b, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// A fileEnds keeps only the first and the last bytes of the file that is written to it. A receiver
// that already has a copy skips the snapshot, but still needs the sender's settings, and the two
// ends are enough to read those.
//
// If the sender knows that it can continue the copy, it sends the sender info in place of a
// snapshot: its copy ID and its history.keep. A fileEnds then holds just those bytes.
type fileEnds struct {
	head, foot []byte
	size       int64 // the number of bytes written, including the dropped ones
}

// endSize is the number of bytes that fileEnds keeps of each end. It may keep more of the last
// bytes.
const endSize = 1 << 20

func (f *fileEnds) Write(b []byte) (int, error) {
	f.head = append(f.head, b[:min(len(b), endSize-len(f.head))]...)
	// Let foot grow to twice the size before trimming it, so that few bytes have to be moved.
	if len(f.foot) > 2*endSize {
		f.foot = append(f.foot[:0], f.foot[len(f.foot)-endSize:]...)
	}
	f.foot = append(f.foot, b...)
	f.size += int64(len(b))
	return len(b), nil
}

// ReadAt implements io.ReaderAt. A read of the dropped middle returns io.EOF.
func (f *fileEnds) ReadAt(b []byte, offset int64) (int, error) {
	footOffset := f.size - int64(len(f.foot))
	if offset >= footOffset {
		return bytes.NewReader(f.foot).ReadAt(b, offset-footOffset)
	}
	return bytes.NewReader(f.head).ReadAt(b, offset)
}

// senderKeep returns the history.keep in the snapshot, or in the sender info that takes its place.
// It returns 0 if there is none.
func (f *fileEnds) senderKeep() time.Duration {
	if f.size == senderInfoSize {
		return time.Duration(binary.LittleEndian.Uint64(f.head[senderIDSize:]))
	}
	t, err := table.OpenReader(io.NewSectionReader(f, 0, f.size), "snapshot")
	if err != nil {
		return 0
	}
	defer t.Release()
	return keepIn(snapshotfile.ManifestOf(&t.Info))
}

// senderID returns the copy ID in the sender info. The result is meaningless if a real snapshot was
// skipped.
func (f *fileEnds) senderID() (copyID uint64, ok bool) {
	if len(f.head) < senderIDSize {
		return 0, false
	}
	return binary.LittleEndian.Uint64(f.head), true
}
