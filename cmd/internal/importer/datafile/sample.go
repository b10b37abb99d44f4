package datafile

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"kvsh/format/files"
)

// A sample is the start of a file, which is read to choose the flags for a hint. It has at most
// sampleRecords records and sampleSize bytes, after decompression. JSON needs a larger sample,
// because its reader buffers up to 4 MiB to look for comments.
const (
	sampleRecords  = 1000
	sampleSize     = 1 << 20
	jsonSampleSize = 5 << 20
)

var errSampleEnd = errors.New("end of the sample")

// readSample counts the records at the start of the file o.Name. Reaching the end of the sample is
// not an error, even inside the first record.
func readSample(ctx context.Context, o files.ImportOptions) (records int, err error) {
	f, err := os.Open(o.Name)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	sample := &sampleReader{ctx: ctx, in: f, left: sampleSize}
	if files.FormatOfName(o.Name) == files.JSON {
		sample.left = jsonSampleSize
	}
	extension := filepath.Ext(o.Name)
	// The sampleReader reads from the decompressor, so that its limit counts uncompressed bytes.
	if strings.EqualFold(extension, ".gz") {
		o.Name = strings.TrimSuffix(o.Name, extension)
		sample.in, err = gzip.NewReader(f)
		if err != nil {
			return 0, err
		}
	}

	records, err = countRecords(sample, o)
	if errors.Is(err, errSampleEnd) {
		return records, nil
	}
	return records, err
}

// countRecords returns the number of records before the first error, up to sampleRecords.
func countRecords(in io.Reader, o files.ImportOptions) (n int, err error) {
	records, err := files.NewImporter(in, o)
	if err != nil {
		return 0, err
	}
	for _, err := range records.Records() {
		if err != nil || n == sampleRecords {
			return n, err
		}
		n++
	}
	return n, nil
}

// A sampleReader is like io.LimitedReader, but ends with errSampleEnd, so that the file does not
// seem to be cut off. It also stops when ctx ends.
type sampleReader struct {
	ctx  context.Context
	in   io.Reader
	left int // bytes
}

func (r *sampleReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	if r.left == 0 {
		return 0, errSampleEnd
	}
	n, err := r.in.Read(p[:min(len(p), r.left)])
	r.left -= n
	return n, err
}
