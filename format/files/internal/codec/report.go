package codec

import (
	"bytes"
	"slices"

	"kvsh/format"
)

// A Report collects what a reader has found, assumed and left out. After the import,
// files.Importer.Reading joins its clauses into one line for the user:
//
//	read as CSV: comma, header in line 1 (id, name), Excel quotes, key = id
//
// A reader adds a clause with Assume or, if a wrong assumption would damage the data, with Guess.
// Data that is missing from the records is counted in Skipped or DroppedFields, or gets a Warning.
type Report struct {
	Clauses     []string
	IsUncertain bool // a guess has changed bytes or skipped lines
	Warnings    []Warning

	Skipped       map[string]int64 // how many rows were left out for each reason
	DroppedFields map[string]int64 // for each dropped field, the number of records in which it had a value
	KeyFields     []string         // the fields of a composite key
	ExpiryNames   []string         // the fields that have supplied an expiry
	MayBeEmpty    bool             // the input is complete even if it has no records
	IsMap         bool             // the input is one JSON object, each of whose fields is a key
	IsOwnExport   bool             // the input has the header of an export

	// PossibleColumns is set if the reader has only guessed that the input consists of keys and
	// values. It holds the field names that the input may have instead; see
	// files.Importer.PossibleColumns.
	PossibleColumns []string

	// UnconvertedKeys has the first and the latest key whose date was converted, as the input spells
	// them, or is empty.
	UnconvertedKeys [][]byte

	// Duplicates maps the name of a column to the names that later columns of that name were given.
	Duplicates map[string][]string

	// SuggestKeys suggests other keys for the current record. It is nil if the format has no fields.
	SuggestKeys func() []Suggestion

	// Findings points to further facts that are specific to the reader, such as a tables.Findings.
	// It may be nil. Use FindingsOf to read it.
	Findings any
}

// FindingsOf returns the findings in r if they have the type T, and otherwise empty findings.
func FindingsOf[T any](r *Report) *T {
	if found, ok := r.Findings.(*T); ok {
		return found
	}
	return new(T)
}

// Assume adds a clause to the line, unless it is there already.
func (r *Report) Assume(clause string) {
	if !slices.Contains(r.Clauses, clause) {
		r.Clauses = append(r.Clauses, clause)
	}
}

// Guess is like Assume, for an assumption that changes the user's bytes or skips lines, and that
// may be wrong.
func (r *Report) Guess(clause string) {
	r.Assume(clause)
	r.IsUncertain = true
}

// AssumeCounted adds a clause such as "2 short rows padded", unless n is 0.
func (r *Report) AssumeCounted(n int64, noun, treatment string) {
	if n > 0 {
		r.Assume(format.Plural(n, noun) + " " + treatment)
	}
}

// GuessCounted is like AssumeCounted, for a guess.
func (r *Report) GuessCounted(n int64, noun, treatment string) {
	r.AssumeCounted(n, noun, treatment)
	r.IsUncertain = r.IsUncertain || n > 0
}

// UseAsExpiry records that a field has supplied the expiry of a record.
func (r *Report) UseAsExpiry(name string) {
	if !slices.Contains(r.ExpiryNames, name) {
		r.ExpiryNames = append(r.ExpiryNames, name)
	}
}

// NoteConvertedKey updates UnconvertedKeys, if a conversion has changed a key.
func (r *Report) NoteConvertedKey(before, after []byte) {
	if bytes.Equal(before, after) {
		return
	}
	if r.UnconvertedKeys == nil {
		r.UnconvertedKeys = [][]byte{bytes.Clone(before), nil}
	}
	r.UnconvertedKeys[1] = append(r.UnconvertedKeys[1][:0], before...)
}

// AssumeLog notes that the records are replayed as changes, because they look like the output of
// the log command. That counts as a guess unless hasOwnTime says that their times are in the format
// that log prints.
func (r *Report) AssumeLog(hasOwnTime bool) {
	r.Assume("replayed as a log (--key key stores the records instead)")
	r.IsUncertain = r.IsUncertain || !hasOwnTime
}

// A Warning is about data that an import has left out or changed, or may have. To add one, call
// Warn where the reader notices it.
type Warning struct {
	Kind        WarningKind
	Text        string
	IsAmbiguous bool // the only evidence is a field that complete API responses have too, such as item_count
}

// A WarningKind says what a Warning is about. A warning needs a kind of its own only if
// files.Importer.Expects or a caller treats it specially.
type WarningKind int

const (
	OtherWarning       WarningKind = iota
	FieldsLeftOut                  // lists Report.DroppedFields
	KeysLeftOut                    // lists the Redis keys that cannot be stored
	IncompleteResponse             // the response of an API has further pages, or reports a failure
	PossibleThousands              // a column may need --decimal
)

// Warn adds a warning, unless it is there already.
func (r *Report) Warn(w Warning) {
	if !slices.Contains(r.Warnings, w) {
		r.Warnings = append(r.Warnings, w)
	}
}
