package jsonfile

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// A jsonlEncoder writes an export with one object per line. The export starts with a header that
// says where the records came from, and ends with a trailer that counts them:
//
//	{"kvsh":"export","version":1,"database":"notes.kv","rev":913,"time":"2026-11-21T08:00:00.000Z"}
//	{"key":"a","value":"1","rev":912,"time":"2026-11-20T17:30:00.000Z"}
//	{"key":"b","value_b64":"/w==","expires":"2026-12-01T00:00:00.000Z","cf":"pictures","rev":913,"time":…}
//	{"kvsh":"end","count":2,"checksum":"9ae0daaf"}
//
// A key or value that is not UTF-8 is base64-encoded in key_b64 or value_b64 instead. The checksum
// is the CRC-32 (IEEE) of the lines between the header and the trailer. A file with a header must
// have a trailer, so a truncated export is always rejected. Files from other programs have neither.
type jsonlEncoder struct {
	*codec.RowsEncoder // writes the records to both w and sum
	w                  io.Writer
	sum                interface{ Sum32() uint32 }
	count              int64
}

const (
	jsonlVersion = 1
	jsonlHeader  = "export" // the value of the member "kvsh" in the header
	jsonlEnd     = "end"    // the value of the member "kvsh" in the trailer
)

// NewJSON returns an encoder of an array of objects.
func NewJSON(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.JSON, o, false)
}

// NewJSONL returns an encoder of JSON lines, and writes their header.
func NewJSONL(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	writeObject(w, []format.Column{
		{Name: "kvsh", Kind: format.Text},
		{Name: "version", Kind: format.Int},
		{Name: "database"},
		{Name: "rev", Kind: format.Int},
		{Name: "time", Kind: format.Time},
	}, jsonlHeader, jsonlVersion, o.Database, o.Rev, o.Time)

	sum := crc32.NewIEEE()
	return &jsonlEncoder{RowsEncoder: codec.NewRows(io.MultiWriter(w, sum), format.JSONL, o, false), w: w, sum: sum}
}

func (e *jsonlEncoder) Write(r *codec.Record) error {
	e.count++
	return e.RowsEncoder.Write(r)
}

// WriteEncoded writes one record that a function from RowsEncoder.Fork has encoded.
func (e *jsonlEncoder) WriteEncoded(record []byte) error {
	e.count++
	return e.RowsEncoder.WriteEncoded(record)
}

// End flushes the records, which completes the checksum, and then writes the trailer.
func (e *jsonlEncoder) End() error {
	if err := e.RowsEncoder.End(); err != nil {
		return err
	}
	return writeObject(e.w, []format.Column{
		{Name: "kvsh", Kind: format.Text}, {Name: "count", Kind: format.Int}, {Name: "checksum", Kind: format.Text},
	}, jsonlEnd, e.count, fmt.Sprintf("%08x", e.sum.Sum32()))
}

// writeObject writes one JSON object and a line feed.
func writeObject(w io.Writer, columns []format.Column, cells ...any) error {
	return format.WriteRow(w, format.Options{Mode: format.JSONL}, columns, cells...)
}
