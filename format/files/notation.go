package files

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"strings"
	"sync"

	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/notation"
)

// This file connects an import to package notation, which converts amounts and dates. The reader of
// tables converts its cells itself, before it builds a record. The records of all other formats are
// converted here.

// IsAmount reports whether Decimal, with either mark, can convert a text.
func IsAmount(text []byte) bool { return notation.IsAmount(text) }

// IsDate reports whether Dates, with either order, can convert a text.
func IsDate(text []byte) bool { return notation.IsDate(text) }

// PlainNumbers returns the numbers that an amount may stand for, such as 1200.50 for $1,200.50.
func PlainNumbers(amount []byte) [][]byte { return notation.PlainNumbers(amount) }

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
	if base := m.Sheet().FirstBase; base != nil && base.IsFrom(o.MergesSheetsOf) {
		m.SetMerged()
	}
	for _, err := range m.Records() {
		if err != nil && !errors.Is(err, codec.ErrSampleEnd) {
			return err
		}
	}

	refusal := o.Notations.Decide()
	if refusal == nil {
		return nil
	}
	e := m.job.In.FileError(refusal.Reason)
	if instead := refusal.Instead; instead.Flag != "" {
		codec.Suggest(e, Suggestion{Text: "if " + instead.Describe(), Flags: []string{instead.Flag, instead.Argument()}})
	}
	return e
}

// SurveyedStart is how many bytes SurveyInBackground reads before it returns.
const SurveyedStart = 1 << 20

// ErrOtherColumns ends an import whose columns SurveyInBackground has chosen wrongly. The caller must
// discard the records, call Survey, and import again.
var ErrOtherColumns = errors.New("the rest of the input has other amounts or dates than its start")

// SurveyInBackground is like Survey, but chooses the columns by the start of the input, and reads all
// of it on another processor while the import runs. The import checks the choice at its end; see
// ErrOtherColumns. It returns false if the start is refused or has nothing to convert. The caller must
// end ctx after the import.
func (o *ImportOptions) SurveyInBackground(ctx context.Context, r io.ReaderAt, omitted []string) bool {
	whole := *o
	if o.Survey(ctx, codec.SampleReader(io.NewSectionReader(r, 0, SurveyedStart), false), omitted) != nil {
		return false
	}
	// The reader of JSON may need more than the start for its first record.
	if o.Notations.Converted(notation.DecimalFlag) == nil && o.Notations.Converted(notation.DatesFlag) == nil {
		return false
	}

	o.Notations.Whole = sync.OnceValue(func() *notation.Columns {
		if whole.Survey(ctx, io.NewSectionReader(r, 0, math.MaxInt64), omitted) != nil {
			return nil
		}
		return whole.Notations
	})
	go o.Notations.Whole()
	return true
}

// confirmsColumns waits for a survey in the background, if there is one, and reports whether it has
// chosen the columns that were converted.
func (m *Importer) confirmsColumns() bool {
	if m.Notations == nil || m.Notations.Whole == nil {
		return true
	}
	whole := m.Notations.Whole()
	if whole == nil || !whole.ConvertLike(m.Notations) {
		return false
	}
	m.Notations = whole // Only it knows all the odd cells.
	return true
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
	walker := notation.Walker{Columns: m.Notations, ValueName: cmp.Or(m.Value, "value")}
	return func(r Record, err error) bool {
		if err != nil {
			return yield(r, err)
		}
		key := walker.Key(cmp.Or(m.Key, "key"), r.Key)
		m.job.Report.NoteConvertedKey(r.Key, key)
		r.Key = key
		r.Value = walker.Value(r.Value, r.IsNumber)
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
