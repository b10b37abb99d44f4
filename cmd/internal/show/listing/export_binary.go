package listing

import (
	"context"
	"unicode/utf8"

	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/files"
)

// AnnounceBinary passes each record that is not UTF-8 to file.Expect, before the export begins. A
// CSV file needs this extra scan, because its header must say which columns are in base64. For
// other output, AnnounceBinary does nothing.
//
// It scans the range r in the column family of tx and in otherFamilies.
func AnnounceBinary(ctx context.Context, s *session.Session, file *files.Exporter, tx engine.Tx, r engine.Range, otherFamilies []string) error {
	if !file.NeedsLookahead() {
		return nil
	}

	job := binaryJob(func(e *engine.Entry) { file.Expect(files.Record{Key: []byte(e.Key), Value: e.Value}) })
	if err := query.Each(ctx, s, tx, r, job); err != nil {
		return err
	}
	for _, family := range otherFamilies {
		if err := query.Each(ctx, s, tx.In(family), r, job); err != nil {
			return err
		}
	}
	return nil
}

// binaryJob returns a job that calls use with each entry whose key or value is not UTF-8.
func binaryJob(use func(*engine.Entry)) query.Job[struct{}] {
	return query.EntryJob(func(e *engine.Entry) error {
		if !utf8.ValidString(e.Key) || !utf8.Valid(e.Value) {
			use(e)
		}
		return nil
	})
}
