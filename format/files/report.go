package files

import (
	"slices"

	"kvsh/format"
)

// A report collects what the readers have assumed and left out, for Reading and for the warnings.
type report struct {
	clauses       []string
	isUncertain   bool     // see Reading
	convertedFrom string   // the encoding of the input, unless it is UTF-8
	expiryNames   []string // the fields that have supplied an expiry
	mayBeMap      bool     // the input is a single JSON object, which was read as a record

	droppedFields map[string]int64    // for each dropped field, the number of records in which it had a value
	wrapperFields map[string]int64    // the part of droppedFields that is outside the records
	parentKeys    map[string][]string // the paths of the key fields that an object around the records has itself, by the path of that object
	leftOutKeys   []string            // the first Redis keys that cannot be stored, quoted
	askedSkips    map[string]bool     // the reasons in Skipped that SkipUnsupported or SkipStreams has asked for
	pages         pages
}

// assume adds a clause to the line, unless it is there already.
func (m *Importer) assume(clause string) {
	if !slices.Contains(m.clauses, clause) {
		m.clauses = append(m.clauses, clause)
	}
}

// guess is like assume, for an assumption that changes the user's bytes or skips lines, and that may be wrong.
func (m *Importer) guess(clause string) {
	m.assume(clause)
	m.isUncertain = true
}

// assumeCounted adds a clause such as "2 short rows padded", unless n is 0.
func (m *Importer) assumeCounted(n int64, noun, treatment string) {
	if n > 0 {
		m.assume(format.Plural(n, noun) + " " + treatment)
	}
}

// guessCounted is like assumeCounted, for a guess.
func (m *Importer) guessCounted(n int64, noun, treatment string) {
	m.assumeCounted(n, noun, treatment)
	m.isUncertain = m.isUncertain || n > 0
}

// useAsExpiry records that a field has supplied the expiry of a record.
func (m *Importer) useAsExpiry(name string) {
	if !slices.Contains(m.expiryNames, name) {
		m.expiryNames = append(m.expiryNames, name)
	}
}

// assumeLog records that the records are replayed as a log. That is a guess unless they have the times that log prints.
func (m *Importer) assumeLog(hasOwnTime bool) {
	m.assume("replayed as a log (--key key stores the records instead)")
	m.isUncertain = m.isUncertain || !hasOwnTime
}

// A Warning is about data that an import has left out or changed, or may have. To add one, call warn where the reader notices it.
type Warning struct {
	Kind        WarningKind
	Text        string
	IsAmbiguous bool // it rests only on fields that complete responses have too, such as item_count
}

// A WarningKind says what a Warning is about. A warning needs a kind of its own only if Expects or a caller treats it specially.
type WarningKind int

const (
	OtherWarning       WarningKind = iota
	FieldsLeftOut                  // lists DroppedFields
	KeysLeftOut                    // lists the Redis keys that cannot be stored
	IncompleteResponse             // the response of an API has further pages, or reports a failure
)

// warn adds a warning, unless it is there already.
func (m *Importer) warn(w Warning) {
	if !slices.Contains(m.TypedWarnings, w) {
		m.TypedWarnings = append(m.TypedWarnings, w)
		m.Warnings = append(m.Warnings, w.Text)
	}
}
