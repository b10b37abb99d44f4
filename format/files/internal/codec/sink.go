package codec

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"kvsh/format"
)

// A Sink receives the records that the reader of a format has parsed. It checks them against the
// limits of the database, and passes them on to Yield. It also keeps the state that spans records,
// such as the counter for --number.
type Sink struct {
	// Yield takes the next record, and returns false to stop the import. The bytes of the record
	// are valid only during the call.
	Yield func(Record, error) bool

	HasRecords    bool // a record was yielded
	NamesFamilies bool // the input has a cf column, or a record outside the default column family

	in         *Source            // for the positions of errors
	family     string             // the most recent column family name, already validated
	keyBuffer  []byte             // holds the key of a numbered record
	lastNumber int64              // the number of the last numbered record
	revisions  map[KeyHash]uint64 // the latest revision seen for each key, if the input is a log
}

// ErrStopped tells a reader that the caller has stopped iterating.
var ErrStopped = errors.New("stopped")

// Emit validates a record and passes it to Yield. It returns ErrStopped if Yield returns false. at
// is the record's offset in the window of the Source, which positions an error.
func (s *Sink) Emit(at int, r Record) error {
	switch {
	case len(r.Key) == 0:
		return s.in.ErrorAt(at, "empty key")
	case len(r.Key) > MaxKeySize:
		return s.in.ErrorAt(at, fmt.Sprintf("key of %d bytes, the limit is %d", len(r.Key), MaxKeySize))
	case len(r.Value) > MaxValueSize:
		return s.in.ErrorAt(at, fmt.Sprintf("value of %d bytes, the limit is %d", len(r.Value), MaxValueSize))
	}

	if r.Family != s.family {
		const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
		if len(r.Family) > 64 || strings.Trim(r.Family, letters) != "" {
			return s.in.ErrorAt(at, "column family "+format.QuoteStart([]byte(r.Family))+": a name has up to 64 letters, digits, _ - and .",
				KeepAsDataSuggestion())
		}
		s.family, s.NamesFamilies = r.Family, true
	}

	s.HasRecords = true
	if !s.Yield(r, nil) {
		return ErrStopped
	}
	return nil
}

// EmitChange emits a change from a database log, unless a later revision of its key has already been emitted. The
// result is therefore independent of the order of the revisions in the input.
func (s *Sink) EmitChange(at int, r Record, rev uint64) error {
	if s.revisions == nil {
		s.revisions = map[KeyHash]uint64{}
	}
	key := HashKey(r.Family, r.Key)
	if s.revisions[key] > rev {
		return nil
	}
	s.revisions[key] = rev
	return s.Emit(at, r)
}

// HasChanges reports whether EmitChange has been called.
func (s *Sink) HasChanges() bool { return s.revisions != nil }

// InternFamily converts a column family name to a string. It does not allocate if the family is the same as in the
// previous record.
func (s *Sink) InternFamily(text []byte) string {
	if string(text) == s.family {
		return s.family
	}
	return string(text)
}

// maxRecordNumber is the largest number with nine digits. Numbered keys are padded to that length,
// so that they sort in file order.
const maxRecordNumber = 999_999_999

// NextNumber returns the key of the next numbered record, beginning with 000000001. The key is
// valid until the next call.
func (s *Sink) NextNumber() ([]byte, error) {
	if s.lastNumber == maxRecordNumber {
		return nil, s.in.LineError(fmt.Sprintf("--number supports at most %d records", maxRecordNumber))
	}
	s.lastNumber++
	// A leading 1, which is then cut off, pads the number with zeros. That is much faster than package fmt.
	s.keyBuffer = strconv.AppendInt(s.keyBuffer[:0], maxRecordNumber+1+s.lastNumber, 10)
	return s.keyBuffer[1:], nil
}
