package importexport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/secrets"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/show/listing"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/files"
)

// This file exports each key with its whole value. A files.Exporter encodes the records, and
// query.Each scans the keys, on several goroutines if there are many.

// A recordExport is an export of whole values. While it writes, it collects the facts for the
// notices that follow it.
type recordExport struct {
	s       *session.Session
	options *exportOptions
	format  files.Format
	out     io.Writer
	file    *files.Exporter // set by write

	records       int64
	expiring      int  // records with a TTL
	formulas      int  // records that a spreadsheet would run
	hasFields     bool // the first value of a CSV file is a JSON object
	otherFamilies int  // column families that are left out
	isFamilyEmpty bool // the column family of --cf has no keys
}

// exportRecords writes each key with its whole value, and returns the number of keys.
func exportRecords(
	ctx context.Context, s *session.Session, o *exportOptions, f files.Format, w io.Writer, check listing.ExportCheck,
) (int64, error) {
	keys, err := o.Resolve(ctx)
	if err != nil {
		return 0, err
	}

	// A progress line would be mixed up with an export to the terminal.
	var progress *proc.StatusLine
	if !isTerminal(s, w) {
		progress = s.StartProgress("export")
		defer progress.End()
	}

	defer o.order.Close()
	x := &recordExport{s: s, options: o, format: f, out: w}
	err = s.DB.ViewAt(progress.Context(ctx), o.At, func(tx engine.Tx) error {
		tx, err := o.order.Sorted(ctx, s, o.Filter(ctx, progress.Scanning(tx)), keys)
		if err != nil {
			return err
		}
		return x.write(ctx, tx, keys)
	})
	if err == nil {
		progress.End()
		if err := check(x.records); err != nil {
			return 0, err
		}
		err = x.file.Close()
	}
	if err == nil {
		// Detect a closed pipe before the notices, which would describe output that nobody got.
		err = s.Data.Flush()
	}
	if err != nil {
		return 0, secrets.WithPlainEnvHint(ctx, s, &o.Selector, err)
	}

	if x.isFamilyEmpty {
		s.Note(fmt.Sprintf("the column family %s has no keys; leave out --cf for the default one", quote.Word(s.Settings.Family)))
	}
	x.noteLimitations()
	return x.records, nil
}

func isTerminal(s *session.Session, w io.Writer) bool {
	return w == s.Data && s.OutTerminal && !s.Redirected
}

// isDump reports whether the format is the text dump of Berkeley DB or LMDB.
func (x *recordExport) isDump() bool { return x.format == files.Dump || x.format == files.LMDB }

// write writes all but the end of the file: the current column family, and with --all the others.
func (x *recordExport) write(ctx context.Context, tx engine.Tx, keys engine.Range) error {
	families, err := query.Families(tx)
	if err != nil {
		return err
	}

	current := x.s.Settings.Family
	// A dump with nothing but the default family stays an unnamed database, even with --all.
	allNeedsNames := x.options.all && (len(families) > 0 || !x.isDump())
	file, err := files.NewExporter(x.out, x.format, files.ExportOptions{
		Database:  filepath.Base(x.s.Path()),
		Rev:       uint64(tx.Rev()),
		Time:      tx.Now(),
		Families:  allNeedsNames || current != "",
		Separator: x.options.table.Separator,
		Terminal:  isTerminal(x.s, x.out),
		EnvPrefix: format.EnvPrefix(x.options.Prefix),
	})
	if err != nil {
		return err
	}

	x.file = file
	x.isFamilyEmpty = current != "" && !slices.Contains(families, current)
	if !x.options.all {
		x.otherFamilies, families = len(families), nil
	}

	// No entry is kept after it is written, so the scan may reuse its buffers.
	keys.Borrow = true

	// A CSV header depends on whether any record is binary, which takes a scan of its own.
	lookaheadErr := listing.AnnounceBinary(ctx, x.s, file, tx, keys, families)
	if lookaheadErr != nil && !errors.Is(lookaheadErr, engine.ErrDamaged) {
		return lookaheadErr
	}

	// The records before any damage are still written, because they may be all that the user can save.
	err = cmp.Or(x.writeFamilies(ctx, file, tx, keys, families), lookaheadErr)
	if errors.Is(err, engine.ErrDamaged) {
		_ = file.Flush() // the damage is the error to report
	}
	return err
}

// writeFamilies writes the selected keys of the current column family, and then of otherFamilies.
func (x *recordExport) writeFamilies(ctx context.Context, file *files.Exporter, tx engine.Tx, keys engine.Range, otherFamilies []string) error {
	if err := x.writeFamily(ctx, file, tx, keys, x.s.Settings.Family); err != nil {
		return err
	}
	for _, name := range otherFamilies {
		if err := x.writeFamily(ctx, file, tx.In(name), keys, name); err != nil {
			return err
		}
	}
	return nil
}

// writeFamily writes the selected keys of tx, which reads the named column family.
func (x *recordExport) writeFamily(ctx context.Context, file *files.Exporter, tx engine.Tx, keys engine.Range, family string) error {
	newEncoder := func() query.Encoder {
		encode, record := file.Encoder(), &files.Record{Family: family}
		return func(dst []byte, e *engine.Entry) []byte { return encode(dst, fillRecord(record, e)) }
	}
	record := &files.Record{Family: family}
	return query.Each(ctx, x.s, tx, keys, query.EncodingJob(newEncoder, func(e *engine.Entry, encoded []byte) error {
		x.count(e)
		// The workers of the scan encode records in advance. encoded is empty if the record is
		// large, if the worker's buffer was full, or if the format cannot be encoded that way.
		if len(encoded) > 0 {
			return file.WriteEncoded(encoded)
		}
		return listing.WithLongCellKey(file.Write(*fillRecord(record, e)), e.Key)
	}))
}

// fillRecord copies an entry into r, and returns r. It leaves r.Family alone, and r.Value shares
// the bytes of e.Value.
func fillRecord(r *files.Record, e *engine.Entry) *files.Record {
	r.Key, r.Value = append(r.Key[:0], e.Key...), e.Value
	r.Rev, r.Time, r.Expires = uint64(e.Rev), e.Stamp.Time(), e.Expires
	return r
}

// count adds an entry to the facts for the notices.
func (x *recordExport) count(e *engine.Entry) {
	if x.records == 0 && (x.format == files.CSV || x.format == files.Sheet) {
		x.hasFields = bytes.HasPrefix(e.Value, []byte("{")) && format.IsJSON(e.Value)
	}
	x.records++
	if !e.Expires.IsZero() {
		x.expiring++
	}
	if x.format == files.CSV && (format.IsFormula([]byte(e.Key)) || format.IsFormula(e.Value)) {
		x.formulas++
	}
}

// noteLimitations says what the file leaves out, and what other programs may misread.
func (x *recordExport) noteLimitations() {
	s := x.s
	if x.otherFamilies > 0 && s.Settings.Family == "" {
		s.Note(fmt.Sprintf("column families left out: %d; --all exports every one", x.otherFamilies))
	}
	if x.hasFields && s.OutTerminal {
		s.Note("the values have fields; --key NAME writes a column for each, and the keys as NAME")
	}
	listing.NoteFormulas(s, int64(x.formulas))
	if x.expiring > 0 && x.isDump() {
		s.Note(fmt.Sprintf("keys that expire: %d; a dump cannot store TTLs, so the exported keys will not expire", x.expiring))
	}
	if x.expiring > 0 && x.format == files.Env {
		s.Note(fmt.Sprintf("keys that expire: %d; env cannot store TTLs, so the exported keys will not expire", x.expiring))
	}
}
