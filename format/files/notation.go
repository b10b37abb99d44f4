package files

import (
	"cmp"
	"context"
	"io"
	"strings"

	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/notation"
)

// This file connects an import to package notation, which converts amounts and dates. The reader of
// tables converts its cells itself, before it builds a record. The records of all other formats are
// converted here.

// NeedsSurvey reports whether Survey must read the input before it is imported.
func (o *ImportOptions) NeedsSurvey() bool { return o.Decimal != "" || o.Dates != "" }

// Survey reads a whole input, and chooses the columns that Decimal and Dates will convert when the
// same input is imported with o. omitted names the columns that the caller will drop.
func (o *ImportOptions) Survey(ctx context.Context, r io.Reader, omitted []string) error {
	o.Notations = notation.NewColumns(o.Decimal, o.Dates, omitted)
	m, err := NewImporter(contextReader{ctx, r}, *o)
	if err != nil {
		return err
	}
	for _, err := range m.Records() {
		if err != nil {
			return err
		}
	}

	refusal := o.Notations.Decide()
	if refusal == nil {
		return nil
	}
	e := m.job.In.FileError(refusal.Reason)
	if instead := refusal.Instead; instead.Flag != "" {
		codec.Suggest(e, Suggestion{Text: "if " + instead.Describe(), Flags: []string{instead.Flag, instead.Value}})
	}
	return e
}

// A contextReader fails once its context has ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

// withNotations returns a function that surveys or converts a record, and passes it to yield.
func (m *Importer) withNotations(yield func(Record, error) bool) func(Record, error) bool {
	if m.Notations == nil || formats[m.Format].isTable() {
		return yield
	}
	walker := notation.Walker{Columns: m.Notations}
	return func(r Record, err error) bool {
		if err != nil {
			return yield(r, err)
		}
		key := walker.Key(cmp.Or(m.Key, "key"), r.Key)
		m.job.Report.NoteConvertedKey(r.Key, key)
		r.Key = key
		if !r.IsNumber {
			r.Value = walker.Value(r.Value)
		}
		return yield(r, err)
	}
}

// UnconvertedKeys returns the first and the latest key that Dates has changed, as the input spells
// them. It is empty if there is none.
func (m *Importer) UnconvertedKeys() [][]byte { return m.job.Report.UnconvertedKeys }

// reportNotations says which columns are converted, and warns of those that nearly were.
func (m *Importer) reportNotations() {
	if m.Notations == nil || !m.Notations.IsDecided() {
		return
	}
	for _, kind := range []struct{ flag, value, noun string }{
		{notation.DecimalFlag, m.Decimal, "amounts"}, {notation.DatesFlag, m.Dates, "dates"},
	} {
		switch names := m.Notations.Converted(kind.flag); {
		case len(names) > codec.MaxNamesShown:
			m.job.Report.Assume(kind.noun + " converted (" + strings.Join(names[:codec.MaxNamesShown], ", ") + ", …)")
		case len(names) > 0:
			m.job.Report.Assume(kind.noun + " converted (" + strings.Join(names, ", ") + ")")
		case kind.value != "":
			m.job.Report.Assume("no " + kind.noun + " converted")
		}
	}

	obstacles := m.Notations.Obstacles()
	for _, text := range obstacles[:min(len(obstacles), codec.MaxNamesShown)] {
		m.job.Report.Warn(Warning{Text: text})
	}
}
