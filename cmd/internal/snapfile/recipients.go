package snapfile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
)

// Recipients are the public keys to which a snapshot is encrypted. Without any, it is not encrypted.
type Recipients []age.Recipient

// ParseRecipients parses one or more public keys, one on each line. Its errors never quote the text, which may be a
// private key.
func ParseRecipients(text string) (Recipients, error) {
	text = strings.TrimSpace(text)
	switch {
	case text == "":
		return nil, errors.New("the public key is empty")
	case strings.Contains(strings.ToUpper(text), "AGE-SECRET-KEY-"):
		return nil, errors.New("this is a private key; give its public key (age1…) instead")
	case strings.HasPrefix(text, "ssh-"):
		return nil, errors.New("SSH keys are not supported; give an age public key (age1…)")
	}
	recipients, err := age.ParseRecipients(strings.NewReader(text))
	switch {
	case err != nil && strings.HasPrefix(text, "age1"):
		return nil, errors.New("the public key is mistyped or incomplete, or needs an age plugin")
	case err != nil:
		return nil, errors.New("not an age public key (age1…)")
	}
	return recipients, nil
}

// Check returns an error if age cannot encrypt one file to all of the recipients.
func (r Recipients) Check() error {
	if len(r) == 0 {
		return nil
	}
	_, err := age.Encrypt(io.Discard, r...)
	return err
}

// Digest identifies the set of keys. It is "" if there are none.
func (r Recipients) Digest() string {
	if len(r) == 0 {
		return ""
	}
	var lines []string
	for _, recipient := range r {
		lines = append(lines, fmt.Sprintln(recipient))
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(lines), "")))
	return fmt.Sprintf("%x", sum[:8])
}
