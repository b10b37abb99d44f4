package files

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"kvsh/format"
)

// An output holds the consumer of the records, and what an Importer remembers about the records that it has emitted.
type output struct {
	yield         func(Record, error) bool
	hasRecords    bool               // a record was yielded
	hasOwnRecords bool               // a record has the revision and time that kvsh exports
	family        string             // the most recent column family name, already validated
	namesFamilies bool               // the input has a cf column, or a record outside the default column family
	keyBuffer     []byte             // holds a key that is not in the window
	lastNumber    int64              // records that were given a number
	revisions     map[keyHash]uint64 // the latest revision seen for each key, if the input is a log
}

// errStopped tells a reader that the caller has stopped iterating.
var errStopped = errors.New("stopped")

// emit validates a record and yields it to the caller. at is the record's offset in the window, for errors.
func (m *Importer) emit(at int, r Record) error {
	switch {
	case len(r.Key) == 0:
		return m.errorAt(at, "empty key")
	case len(r.Key) > MaxKeySize:
		return m.errorAt(at, fmt.Sprintf("key of %d bytes, the limit is %d", len(r.Key), MaxKeySize))
	case len(r.Value) > MaxValueSize:
		return m.errorAt(at, fmt.Sprintf("value of %d bytes, the limit is %d", len(r.Value), MaxValueSize))
	}
	if r.Family != m.family {
		const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
		if len(r.Family) > 64 || strings.Trim(r.Family, letters) != "" {
			return m.errorAt(at, "column family "+format.QuoteStart([]byte(r.Family))+": a name has up to 64 letters, digits, _ - and .").
				suggest(keepAsDataSuggestion())
		}
		m.family, m.namesFamilies = r.Family, true
	}
	m.hasRecords = true
	if !m.yield(r, nil) {
		return errStopped
	}
	return nil
}

// emitChange emits a change from a database log, unless a later revision of its key has already been emitted. The
// result is therefore independent of the order of the revisions in the input.
func (m *Importer) emitChange(at int, r Record, rev uint64) error {
	if m.revisions == nil {
		m.revisions = map[keyHash]uint64{}
	}
	key := hashKey(r.Family, r.Key)
	if m.revisions[key] > rev {
		return nil
	}
	m.revisions[key] = rev
	return m.emit(at, r)
}

// internFamily converts a column family name to a string. It does not allocate if the family is the same as in the
// previous record.
func (m *Importer) internFamily(text []byte) string {
	if string(text) == m.family {
		return m.family
	}
	return string(text)
}

// A numbered key is padded to nine digits, so that the keys sort in file order.
const maxRecordNumber = 999_999_999

// nextNumber returns the key of the next numbered record.
func (m *Importer) nextNumber() ([]byte, error) {
	if m.lastNumber == maxRecordNumber {
		return nil, m.lineError(fmt.Sprintf("--number supports at most %d records", maxRecordNumber))
	}
	m.lastNumber++
	// A leading 1, which is then cut off, pads the number with zeros. That is much faster than package fmt.
	m.keyBuffer = strconv.AppendInt(m.keyBuffer[:0], maxRecordNumber+1+m.lastNumber, 10)
	return m.keyBuffer[1:], nil
}
