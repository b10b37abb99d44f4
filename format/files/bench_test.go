package files_test

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"time"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

// BenchmarkFiles writes and reads records of 48 bytes. One of the two is the time for each.
func BenchmarkFiles(b *testing.B) {
	records := make([]files.Record, 10_000)
	for i := range records {
		records[i] = files.Record{Key: fmt.Appendf(nil, "%016x", i*7919), Value: fmt.Appendf(nil, "%032x", i*104729), Rev: 5, Time: time.UnixMilli(1795248000123)}
	}
	for _, f := range bothWays {
		file := filetest.Exported(b, f, records)
		b.Run("export/"+f.String(), func(b *testing.B) {
			e, err := files.NewExporter(io.Discard, f, files.ExportOptions{})
			if err != nil {
				b.Fatal(err)
			}
			for i := range b.N {
				e.Write(records[i%len(records)])
			}
		})
		b.Run("import/"+f.String(), func(b *testing.B) {
			for n := 0; n < b.N; {
				m, err := files.NewImporter(bytes.NewReader(file), files.ImportOptions{Format: f})
				if err != nil {
					b.Fatal(err)
				}
				for range m.Records() {
					if n++; n == b.N {
						break
					}
				}
			}
		})
	}
}
