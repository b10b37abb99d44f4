package log

import (
	"bufio"
	"encoding/binary"
	"io"
	"slices"
)

// A FrameWriter writes records to a stream in the format of a segment: each record is preceded by
// its length as a varint, and the two together are a frame. Snapshots store their history this way.
type FrameWriter struct {
	Out io.Writer

	length, encoded []byte // scratch buffers for the two parts of a frame
}

// Add encodes r, with the operations in r.Body, and writes it as one frame.
func (w *FrameWriter) Add(r *Record) error {
	w.encoded = r.AppendTo(w.encoded[:0])
	w.length = binary.AppendUvarint(w.length[:0], uint64(len(w.encoded)))
	if _, err := w.Out.Write(w.length); err != nil {
		return err
	}
	_, err := w.Out.Write(w.encoded)
	return err
}

// A FrameReader reads the stream of a FrameWriter. Unlike a Scanner, it does not check that each
// record continues the previous one.
type FrameReader struct {
	Record  Record // the latest record; valid until the next call of Next
	Encoded []byte // the bytes of Record; the next call of Next overwrites them

	in *bufio.Reader
}

// NewFrameReader returns a reader that is before the first record of in.
func NewFrameReader(in io.Reader) *FrameReader {
	return &FrameReader{in: bufio.NewReaderSize(in, ScanBuffer)}
}

// Next reads the next record and verifies its checksum. It returns io.EOF only if the stream ends between two frames.
func (r *FrameReader) Next() error {
	// Every frame is longer than the longest varint, so a short Peek means that the stream has
	// ended.
	head, err := r.in.Peek(binary.MaxVarintLen64)
	if err == io.EOF && len(head) > 0 {
		return io.ErrUnexpectedEOF
	}
	if err != nil {
		return err
	}

	n, length, _, err := parseFrame(head)
	if err != nil {
		return err
	}
	_, _ = r.in.Discard(n) // Peek has buffered these bytes

	r.Encoded = slices.Grow(r.Encoded[:0], length)[:length]
	if _, err := io.ReadFull(r.in, r.Encoded); err != nil {
		return err
	}
	return r.Record.Parse(r.Encoded)
}
