// Package secret encrypts values with the user's age identity (https://age-encryption.org/v1).
//
// A secret is an ordinary value: Marker, followed by a binary age file in standard, padded base64. It is one line of ASCII, so
// every export format carries it unchanged, and the engine needs to know nothing about it. Stock age decrypts it:
//
//	cut -d: -f2 | base64 -d | age -d -i ~/.config/kvsh/identity
//
// Other programs should not use this package.
package secret

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"

	"filippo.io/age"
)

const (
	// Marker begins every secret. An age file that a user stores, binary or armored, lacks it and so remains a plain value.
	Marker = "kvsh-secret-v1:"

	// Placeholder is what people see instead of a secret.
	Placeholder = "(secret)"

	// MaxSize is the maximum size of a secret's plain text, in bytes. Encrypted and in base64, that
	// much still fits in the largest value that a database accepts.
	MaxSize = 16 << 20
)

var (
	// ErrSecret means that a command needs the plain value, but may not decrypt it.
	ErrSecret = errors.New("the value is a secret")

	// ErrPlainOverSecret means that a write would replace a secret with plain text.
	ErrPlainOverSecret = errors.New("the value is a secret, and would be replaced with plain text")

	// ErrWrongIdentity means that none of the identities can decrypt a secret. Damage to the age header can look the same.
	ErrWrongIdentity = errors.New("the secret was encrypted with another key, or is damaged")

	// ErrDamaged means that a secret was truncated or modified.
	ErrDamaged = errors.New("the secret is damaged")
)

// Is reports whether value is a secret. Only the marker counts, so a damaged secret is never mistaken for a plain value.
func Is(value []byte) bool {
	return len(value) >= len(Marker) && string(value[:len(Marker)]) == Marker
}

// Refuse returns ErrSecret if value is a secret.
func Refuse(value []byte) error {
	if Is(value) {
		return ErrSecret
	}
	return nil
}

// CheckReplace returns ErrPlainOverSecret if old is a secret and its replacement is not.
func CheckReplace(old, replacement []byte) error {
	if Is(old) && !Is(replacement) {
		return ErrPlainOverSecret
	}
	return nil
}

// Encrypt returns plain as a secret that only the recipient's identity can decrypt.
func Encrypt(plain []byte, to age.Recipient) ([]byte, error) {
	value := bytes.NewBufferString(Marker)
	text := base64.NewEncoder(base64.StdEncoding, value)
	w, err := age.Encrypt(text, to)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(plain); err != nil {
		return nil, err
	}
	if err := errors.Join(w.Close(), text.Close()); err != nil {
		return nil, err
	}
	return value.Bytes(), nil
}

// Decrypt returns the plain text of a secret, but only after all of it has been authenticated. The error is ErrWrongIdentity
// or ErrDamaged.
func Decrypt(value []byte, identities []age.Identity) ([]byte, error) {
	file, err := base64.StdEncoding.Strict().AppendDecode(nil, bytes.TrimPrefix(value, []byte(Marker)))
	if err != nil {
		return nil, fmt.Errorf("%w: invalid base64", ErrDamaged)
	}
	// The errors of age quote the header, which is of no use to the user.
	r, err := age.Decrypt(bytes.NewReader(file), identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, ErrWrongIdentity
	}
	if err != nil {
		return nil, fmt.Errorf("%w: invalid age header", ErrDamaged)
	}
	plain, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("%w: it was truncated or modified", ErrDamaged)
	}
	return plain, nil
}

// Holds reports whether value is a secret that the identities decrypt to plain. Encrypting plain
// and comparing the ciphertexts would not work, because encryption is randomized.
func Holds(value, plain []byte, identities []age.Identity) bool {
	if !Is(value) {
		return false
	}
	decrypted, err := Decrypt(value, identities)
	return err == nil && bytes.Equal(decrypted, plain)
}

// IsSameText reports whether the plain text of a secret stands for a stored value. A final newline
// does not count, because echo adds one.
func IsSameText(plain, stored []byte) bool { return SumsOfText(plain).Has(SumOf(stored)) }

// A Sum stands for a value, which may be large or confidential.
type Sum [sha256.Size]byte

// SumOf returns the Sum of a value.
func SumOf(value []byte) Sum { return sha256.Sum256(value) }

// TextSums are the sums of the two values that are the same text: without and with a final newline.
type TextSums [2]Sum

// SumsOfText returns the TextSums of the plain text of a secret.
func SumsOfText(plain []byte) TextSums {
	text := bytes.TrimSuffix(plain, []byte("\n"))
	if bytes.HasSuffix(text, []byte("\n")) {
		return TextSums{SumOf(plain), SumOf(plain)} // As a value, text stands for a shorter text.
	}
	return TextSums{SumOf(text), SumOf(append(slices.Clip(text), '\n'))}
}

// Has reports whether sum belongs to a value with the text.
func (t TextSums) Has(sum Sum) bool { return sum == t[0] || sum == t[1] }
