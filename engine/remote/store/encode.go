package store

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"kvsh/engine"
)

// The servers store versions and changes as text. A version is what one commit has written to one
// key:
//
//	REVISION STAMP>>16 STAMP&0xffff EXPIRES SIZE VALUE
//	7 1700000000000 0 0 5 hello
//
// EXPIRES is in Unix milliseconds, or 0 for never, or "-" for a deleted key. The stamp, the
// timestamp of the commit, has two parts because a number in Lua holds only 53 bits of an integer.
//
// A change is a key with its old and its new version. Their three lengths come first, so nothing
// needs escaping. The old version is empty if the key had none. The key is an internal key: the
// name of the column family, NUL, and the user's key. The changes of a transaction follow each
// other without a separator.
//
//	KEY_LENGTH OLD_LENGTH NEW_LENGTH <key><old version><new version>
//
// On Redis, the server encodes a commit: redis/commit.lua writes the same format, and scan.lua and
// trim.lua read parts of it. Change them together with this file.

// EncodeVersion returns a version as text.
func EncodeVersion(e *engine.Entry) string {
	return fmt.Sprintf("%d %d %d %s %d %s", e.Rev, e.Stamp>>16, e.Stamp&0xffff, EncodeExpires(e), e.Size, e.Value)
}

// EncodeExpires returns the expiry of a version as text.
func EncodeExpires(e *engine.Entry) string {
	switch {
	case e.Deleted:
		return "-"
	case e.Expires.IsZero():
		return "0"
	}
	return strconv.FormatInt(e.Expires.UnixMilli(), 10)
}

// ParseVersion reads a version of an internal key. The empty text stands for a key that never existed. A malformed text is an
// engine.ErrDamaged.
func ParseVersion(key, text string) (engine.Entry, error) {
	if text == "" {
		return engine.Entry{Key: key, Deleted: true}, nil
	}

	f := strings.SplitN(text, " ", 6)
	if len(f) < 6 {
		return engine.Entry{}, errMalformed(key)
	}
	rev, high, low, expires, size, value := f[0], f[1], f[2], f[3], f[4], f[5]
	e := engine.Entry{
		Key: key, Value: []byte(value), Size: int(Number(size)), Rev: engine.Rev(Number(rev)), Stamp: DecodeStamp(high, low), Deleted: expires == "-",
	}

	hasHeader := e.Rev > 0 && areNumbers(rev, high, low, size)
	hasExpiry := e.Deleted || areNumbers(expires)
	// The value may be missing, because a scan of only the keys leaves it out.
	hasRightSize := len(value) == e.Size || value == ""
	if !hasHeader || !hasExpiry || !hasRightSize {
		return engine.Entry{}, errMalformed(key)
	}

	if ms := Number(expires); ms > 0 {
		e.Expires = time.UnixMilli(int64(ms))
	}
	return e, nil
}

// areNumbers reports whether all texts are decimal numbers from 0 to math.MaxInt64.
func areNumbers(texts ...string) bool {
	for _, text := range texts {
		if _, err := strconv.ParseUint(text, 10, 63); err != nil {
			return false
		}
	}
	return true
}

func errMalformed(ikey string) error {
	return engine.Errorf(engine.ErrDamaged, "the server has a damaged version of %s: set the key again to replace it", describeKey(ikey))
}

// describeKey names an internal key in a message.
func describeKey(ikey string) string {
	family, key, _ := strings.Cut(ikey, "\x00")
	if family == "" {
		return fmt.Sprintf("key %q", key)
	}
	return fmt.Sprintf("key %q of %s", key, family)
}

// DecodeStamp reads the two parts of a stamp.
func DecodeStamp(high, low string) engine.Stamp { return engine.Stamp(Number(high)<<16 | Number(low)) }

// Number parses an unsigned decimal number. It returns 0 for a text that is not a number.
func Number(text string) uint64 {
	n, _ := strconv.ParseUint(text, 10, 64)
	return n
}

// EncodeChange returns a change as text. old and updated are results of EncodeVersion, except that
// old is "" if the key had no version.
func EncodeChange(key, old, updated string) string {
	return fmt.Sprintf("%d %d %d %s%s%s", len(key), len(old), len(updated), key, old, updated)
}

// EncodeChanges returns the changes of a transaction as DecodeChanges reads them.
func EncodeChanges(changes []Change) string {
	var text strings.Builder
	for _, c := range changes {
		old := ""
		if c.Old.Rev > 0 {
			old = EncodeVersion(&c.Old)
		}
		text.WriteString(EncodeChange(c.New.Key, old, EncodeVersion(&c.New)))
	}
	return text.String()
}

// DecodeChanges parses the changes of a transaction. A malformed text is an *engine.CorruptError,
// which names the revision rev.
func DecodeChanges(rev engine.Rev, text string) (all []Change, err error) {
	for text != "" {
		var parts [3]string // the key, the old version and the new version
		var sizes [3]int
		for i := range sizes {
			var size string
			size, text, _ = strings.Cut(text, " ")
			sizes[i] = int(Number(size))
		}

		for i, size := range sizes {
			if size < 0 || size > len(text) {
				return nil, &engine.CorruptError{File: "log", Rev: rev, Reason: "a change is longer than its transaction"}
			}
			parts[i], text = text[:size], text[size:]
		}

		if parts[2] == "" {
			return nil, &engine.CorruptError{File: "log", Rev: rev, Reason: "a change has no new version"}
		}
		old, oldErr := ParseVersion(parts[0], parts[1])
		updated, updatedErr := ParseVersion(parts[0], parts[2])
		if oldErr != nil || updatedErr != nil {
			return nil, &engine.CorruptError{File: "log", Rev: rev, Reason: "malformed version of " + describeKey(parts[0])}
		}
		all = append(all, Change{old, updated})
	}
	return all, nil
}
