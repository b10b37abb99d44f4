package engine

import (
	"strings"
)

// The limits of a store. A write over one of them returns ErrTooLarge, and changes nothing.
const (
	MaxKeySize     = 65535    // bytes in a key; the minimum is 1
	MaxValueSize   = 32 << 20 // bytes in a value; a value may be empty
	MaxTxSize      = 64 << 20 // bytes that a transaction takes in the log
	MaxFamilySize  = 64       // bytes in the name of a column family
	MaxMessageSize = 4096     // bytes in the message of a transaction
)

// These errors tell a caller which limit a transaction has exceeded. Both match ErrTooLarge in
// errors.Is, and both have its message.
var (
	// ErrTxTooLarge is returned for a transaction of more than MaxTxSize bytes. A Load has no such limit.
	ErrTxTooLarge error = txTooLargeError{}

	// ErrServerTxTooLarge is returned for a transaction that exceeds a limit of the server that holds the database.
	// That limit applies to a Load too.
	ErrServerTxTooLarge error = txTooLargeError{onServer: true}
)

type txTooLargeError struct{ onServer bool }

func (txTooLargeError) Error() string { return ErrTooLarge.Error() }

func (txTooLargeError) Unwrap() error { return ErrTooLarge }

// CheckKey returns an error for a key that is empty or too long.
func CheckKey(key string) error {
	if key == "" {
		return Errorf(ErrInvalid, "empty key")
	}
	if len(key) > MaxKeySize {
		return Errorf(ErrTooLarge, "the key is too large (%d bytes; the limit is %d)", len(key), MaxKeySize)
	}
	return nil
}

// CheckValue returns an error for a value that is too large.
func CheckValue(value []byte) error {
	if len(value) > MaxValueSize {
		return Errorf(ErrTooLarge, "the value is too large (%d bytes; the limit is %d)", len(value), MaxValueSize)
	}
	return nil
}

// CheckFamily returns an error if name is not valid for a column family. A name has 0 to 64 of the
// characters A-Z a-z 0-9 _ - and dot. The empty name is the default family.
func CheckFamily(name string) error {
	if len(name) > MaxFamilySize {
		return Errorf(ErrTooLarge, "the column family name is too large (%d bytes; the limit is %d)", len(name), MaxFamilySize)
	}
	for _, c := range []byte(name) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '_', c == '-', c == '.':
		default:
			return Errorf(ErrInvalid, "column family %q: a name has letters, digits, _ - and . only", name)
		}
	}
	return nil
}

// IsReserved reports whether a column family is reserved for the database's own metadata, such as
// ".sync" and ".undo". The name of such a family begins with a dot.
func IsReserved(family string) bool { return strings.HasPrefix(family, ".") }
