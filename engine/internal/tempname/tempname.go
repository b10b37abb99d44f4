// Package tempname names the temporary files that are unlinked as soon as they have been created. A
// name has the form .kvsh-DIGITS.tmp.
//
// A process that is killed between the two steps leaves an empty file behind. kvsh refuses to
// create a database in a directory with unknown files, so it must be able to recognize such a
// leftover.
package tempname

import (
	"math/rand/v2"
	"strconv"
	"strings"
)

const (
	prefix = ".kvsh-"
	suffix = ".tmp"

	// Pattern makes os.CreateTemp choose such a name.
	Pattern = prefix + "*" + suffix
)

// New returns a random name.
func New() string { return prefix + strconv.FormatUint(rand.Uint64(), 10) + suffix }

// Is reports whether a name comes from New or Pattern.
func Is(name string) bool {
	rest, hasPrefix := strings.CutPrefix(name, prefix)
	return hasPrefix && strings.TrimLeft(rest, "0123456789") == suffix
}
