package table

import (
	"bytes"
	"compress/flate"
	"errors"
	"hash/crc32"
	"io"
	"sync"

	inflate "github.com/klauspost/compress/flate"
)

// A run is the keys or the values of one block (see block.go). Each run is compressed on its own, and
// so is each chunk of a section. DEFLATE itself is left to libraries: compress/flate encodes, and
// klauspost/compress decodes. These pools reuse their writers and readers, whose state is larger
// than most runs.
var (
	fastWriters    = sync.Pool{New: func() any { return newDeflater(flate.BestSpeed) }}
	huffmanWriters = sync.Pool{New: func() any { return newDeflater(flate.HuffmanOnly) }}
	runDecoders    = sync.Pool{New: func() any { return newInflater(nil) }}
)

// newInflater returns a decompressor from klauspost/compress, which is more than twice as fast as
// the standard library's.
func newInflater(in io.Reader) io.ReadCloser { return inflate.NewReader(in) }

func newDeflater(level int) *flate.Writer {
	w, _ := flate.NewWriter(nil, level) // the error is for an invalid level
	return w
}

// compressInto overwrites buf with raw as DEFLATE blocks that refer to no earlier bytes, and returns
// them. Unless isLast is set, further blocks must follow.
//
// The fast level hardly shrinks text without repetitions, such as hex, base64 or random numbers. So if
// it leaves more than half, Huffman coding alone is tried too. Its output is measured before it is
// written, because keeping both results of a huge run would take too much memory.
func compressInto(buf, raw []byte, isLast bool) []byte {
	out := bytes.NewBuffer(buf[:0])
	// Reserve room even for bytes that do not shrink, because doubling a huge buffer leaves much garbage.
	out.Grow(len(raw) + len(raw)/1024)
	// The pooled writers will still point to out, and must not keep a huge run alive through it.
	defer func() { *out = bytes.Buffer{} }()

	writeBlocks(out, raw, isLast, &fastWriters)
	if out.Len() <= len(raw)/2 {
		return out.Bytes()
	}

	var size byteCounter
	writeBlocks(&size, raw, isLast, &huffmanWriters)
	if int(size) < out.Len() {
		out.Reset()
		writeBlocks(out, raw, isLast, &huffmanWriters)
	}
	return out.Bytes()
}

// writeBlocks is one attempt of compressInto, with a writer from a pool. out must not fail.
func writeBlocks(out io.Writer, raw []byte, isLast bool, writers *sync.Pool) {
	w := writers.Get().(*flate.Writer)
	defer writers.Put(w)

	w.Reset(out)
	w.Write(raw)
	if isLast {
		w.Close()
	} else {
		w.Flush()
	}
}

// A byteCounter counts and discards what is written to it.
type byteCounter int

func (c *byteCounter) Write(b []byte) (int, error) {
	*c += byteCounter(len(b))
	return len(b), nil
}

// A storedRun is a run as it is written to the file, with what the index says about it.
type storedRun struct {
	data  []byte
	raw   uint32 // length before compression
	crc   uint32 // CRC-32 (IEEE) of data
	codec uint8
}

// A runEncoder compresses runs and computes their checksums.
type runEncoder struct{ buf []byte }

// encode returns raw as it is to be stored. It compresses raw only if compress is set and the
// result is shorter. The data of the result is either raw itself, or a buffer that is valid until
// the next call.
func (e *runEncoder) encode(raw []byte, compress bool) storedRun {
	s := storedRun{data: raw, raw: uint32(len(raw))}
	if compress && len(raw) > 0 {
		deflated := compressInto(e.buf, raw, true)
		if len(deflated) < len(raw) {
			s.data, s.codec = deflated, codecDeflate
		}
		e.buf = shrink(deflated)
	}
	s.crc = crc32.ChecksumIEEE(s.data)
	return s
}

// decompressRun decompresses data into out, which it must fill exactly.
func decompressRun(out, data []byte) error {
	d := runDecoders.Get().(io.ReadCloser)
	defer runDecoders.Put(d)

	// The inflater reads a Buffer in place, but copies from a Reader.
	in := bytes.NewBuffer(data)
	// The pooled reader will still point to in, and must not keep a huge run alive through it.
	defer func() { *in = bytes.Buffer{} }()
	if err := d.(inflate.Resetter).Reset(in, nil); err != nil {
		return err
	}

	if _, err := io.ReadFull(d, out); err != nil {
		return errors.New("compressed run does not unpack")
	}
	if n, err := d.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		return errors.New("compressed run has another length than the index says")
	}
	return nil
}
