package files

import (
	"slices"

	"kvsh/format"
)

// A report collects what a reader has found, assumed and left out. Its clauses make the line of files.Importer.Reading.
type report struct {
	clauses     []string
	isUncertain bool // a guess has changed bytes or skipped lines
	Warnings    []Warning

	// These become the fields of files.Importer, and are documented there.
	Skipped                                                              map[string]int64
	Columns, KeyFields                                                   []string
	IsCutOff, MayBeEmpty, HasEmptyArray, IsHeaderUnproven, MayEndInTotal bool

	suggestKeys   func() []Suggestion // suggests other keys for the current record; nil if the format has no fields
	expiryNames   []string            // the fields that have supplied an expiry
	droppedFields map[string]int64    // for each dropped field, the number of records in which it had a value
	isOwnExport   bool                // the input has the header of an export

	// Only for JSON.
	hasOwnRecords bool                // a record has the revision and time that kvsh exports
	mayBeMap      bool                // the input is a single object, which was read as a record
	wrapperFields map[string]int64    // the part of droppedFields that is outside the records
	parentKeys    map[string][]string // the paths of the key fields that an object around the records has itself, by the path of that object
	incomplete    Warning             // about further pages or a failure; it has no Text if the input seems complete
	hasFailure    bool                // a response reports a failure

	// Only for Redis.
	leftOutKeys []string        // the first keys that cannot be stored, quoted
	askedSkips  map[string]bool // the reasons in Skipped that SkipUnsupported or SkipStreams has asked for
}

func newReport() report {
	return report{
		Skipped: map[string]int64{}, askedSkips: map[string]bool{},
		droppedFields: map[string]int64{}, wrapperFields: map[string]int64{}, parentKeys: map[string][]string{},
	}
}

// assume adds a clause to the line, unless it is there already.
func (r *report) assume(clause string) {
	if !slices.Contains(r.clauses, clause) {
		r.clauses = append(r.clauses, clause)
	}
}

// guess is like assume, for an assumption that changes the user's bytes or skips lines, and that may be wrong.
func (r *report) guess(clause string) {
	r.assume(clause)
	r.isUncertain = true
}

// assumeCounted adds a clause such as "2 short rows padded", unless n is 0.
func (r *report) assumeCounted(n int64, noun, treatment string) {
	if n > 0 {
		r.assume(format.Plural(n, noun) + " " + treatment)
	}
}

// guessCounted is like assumeCounted, for a guess.
func (r *report) guessCounted(n int64, noun, treatment string) {
	r.assumeCounted(n, noun, treatment)
	r.isUncertain = r.isUncertain || n > 0
}

// useAsExpiry records that a field has supplied the expiry of a record.
func (r *report) useAsExpiry(name string) {
	if !slices.Contains(r.expiryNames, name) {
		r.expiryNames = append(r.expiryNames, name)
	}
}

// assumeLog records that the records are replayed as a log. That is a guess unless they have the times that log prints.
func (r *report) assumeLog(hasOwnTime bool) {
	r.assume("replayed as a log (--key key stores the records instead)")
	r.isUncertain = r.isUncertain || !hasOwnTime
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
func (r *report) warn(w Warning) {
	if !slices.Contains(r.Warnings, w) {
		r.Warnings = append(r.Warnings, w)
	}
}
