package table

import (
	"bytes"

	"kvsh/engine"
)

// maxIKeySize is the length in bytes of the longest internal key.
const maxIKeySize = engine.MaxFamilySize + 1 + engine.MaxKeySize

// AppendKey appends an internal key to dst. An internal key is the form in which tables and
// memtables store a key: the name of its column family, a NUL byte, and the user's key.
//
//	family   key  internal key
//	""       "a"  "\x00a"
//	"users"  "a"  "users\x00a"
//
// Names of families contain no NUL, so internal keys sort by family, then by key. The default
// family has an empty name, so it comes first. All keys of a family are in the range from its name
// plus 0x00 to its name plus 0x01.
func AppendKey[T string | []byte](dst []byte, family, key T) []byte {
	dst = append(dst, family...)
	dst = append(dst, 0)
	return append(dst, key...)
}

// SplitKey splits an internal key into the family and the key. Both are slices of ikey. If there is
// no NUL byte, all of ikey is the family, and key is nil.
func SplitKey(ikey []byte) (family, key []byte) {
	i := bytes.IndexByte(ikey, 0)
	if i < 0 {
		return ikey, nil
	}
	return ikey[:i], ikey[i+1:]
}

// UserKey returns the key of an internal key, without the family.
func UserKey(ikey []byte) []byte {
	if len(ikey) > 0 && ikey[0] == 0 { // the default family, by far the most frequent
		return ikey[1:]
	}
	return familyKey(ikey)
}

// familyKey is UserKey for a key of any family. It is a separate function so that the compiler can
// inline UserKey, which scans call for every key.
//
//go:noinline
func familyKey(ikey []byte) []byte {
	_, key := SplitKey(ikey)
	return key
}
