package secret

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"filippo.io/age"
)

// When a key is rotated, the old keys stay in the identity file so that they can still decrypt, but
// they must not encrypt again. The file records that in comment lines, which age ignores:
//
//	AGE-SECRET-KEY-1NEW…
//	# replaced: age1old…
//	AGE-SECRET-KEY-1OLD…
//
// Such a line counts wherever it stands, so the files of two machines can be joined in either
// order.

// replacedPrefix begins a line that names the public key of a replaced key.
const replacedPrefix = "# replaced: "

var errAllReplaced = errors.New("every key in the identity has been replaced; add the new key to it, or run rekey --new-key")

// A decryptOnly wraps the first identity, which would normally encrypt, if all identities have been
// replaced. It still decrypts, but Recipient returns errAllReplaced for it.
type decryptOnly struct{ age.Identity }

// ReplacedKeys is the set of public keys that an identity file marks as replaced.
type ReplacedKeys map[string]bool

// Has reports whether a public key has been replaced.
func (r ReplacedKeys) Has(recipient age.Recipient) bool { return r[fmt.Sprint(recipient)] }

// Replaced returns the public keys that s.File marks as replaced. It reads only a regular file,
// never a pipe or a command. A missing or forbidden file marks none, because a backup job may be
// meant to have only a public key. Any other failure to read the file is an error.
func (s Source) Replaced() (ReplacedKeys, error) {
	var text []byte
	info, err := os.Stat(s.File)
	if err == nil && info.Mode().IsRegular() {
		text, err = os.ReadFile(s.File)
	}

	// ENOTDIR is the error for an account whose home is /dev/null.
	isMissing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	if err != nil && !isMissing && !errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("cannot read the identity: %v", err)
	}
	return replacedKeys(string(text)), nil
}

// replacedKeys returns the public keys that the text of an identity file marks as replaced.
func replacedKeys(text string) ReplacedKeys {
	keys := make(ReplacedKeys)
	for line := range strings.Lines(text) {
		if key, ok := strings.CutPrefix(line, replacedPrefix); ok {
			keys[strings.TrimSpace(key)] = true
		}
	}
	return keys
}

// demoteReplaced moves the identities whose public keys were replaced behind the others. identities
// must not be empty.
func demoteReplaced(identities []age.Identity, isReplaced ReplacedKeys) []age.Identity {
	var current, replaced []age.Identity
	for _, identity := range identities {
		if isReplaced[publicKey(identity)] {
			replaced = append(replaced, identity)
		} else {
			current = append(current, identity)
		}
	}
	if len(current) == 0 {
		replaced[0] = decryptOnly{replaced[0]}
	}
	return append(current, replaced...)
}

// replacedText returns the lines that mark all the identities as replaced. Marking only the first
// would not do, because a file that has leaked has exposed all its keys.
func replacedText(identities []age.Identity) string {
	var lines []string
	for _, identity := range identities {
		line := replacedPrefix + publicKey(identity) + "\n"
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

// publicKey returns the public key of an identity that Load returned, as age-keygen prints it.
func publicKey(identity age.Identity) string {
	recipient, _ := Recipient(unwrap(identity)) // Load returns no type that Recipient does not know
	return fmt.Sprint(recipient)
}

// unwrap returns an identity as age has parsed it.
func unwrap(identity age.Identity) age.Identity {
	if wrapped, ok := identity.(decryptOnly); ok {
		return wrapped.Identity
	}
	return identity
}
