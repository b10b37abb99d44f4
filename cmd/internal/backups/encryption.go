package backups

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/vfs"
	"kvsh/format/secret"

	"filippo.io/age"
	"filippo.io/age/armor"
)

// An encrypted snapshot is a file in the age format (age-encryption.org). Its header has one stanza
// for each recipient, which holds the file key encrypted to that recipient. The payload follows in
// chunks of 64 KiB. kvsh adds stanzas with cleartext metadata; see header_metadata.go.
//
// A decoder offers the plaintext in two ways. stream reads it in order. section gives the random
// access that reading a snapshot in place needs, which works only without ASCII armor. If the file
// has armor, or gzip inside, withPlaintext first converts it to a temporary age file that has
// neither, so that no plaintext reaches the disk.

var (
	// ErrLocked means that a snapshot is encrypted and its key is not available.
	ErrLocked = errors.New("cannot decrypt it")

	// ErrOtherKey is the cause of ErrLocked if there are keys, but none of them fits.
	ErrOtherKey = errors.New("it is not encrypted to the key")
)

// Keys are the private keys with which to decrypt snapshots. A nil *Keys has none.
type Keys struct {
	Source string                         // where they come from, for messages
	Load   func() ([]age.Identity, error) // called only when a file needs them, because it may prompt the user
}

func keysOf(identity age.Identity) *Keys {
	return &Keys{Load: func() ([]age.Identity, error) { return []age.Identity{identity}, nil }}
}

// A decoder reads one snapshot file. It is also the identity that age calls with the stanzas of the header.
type decoder struct {
	name              string // of the file, for errors
	keys              *Keys
	keepsReadablePart bool // unpackToTemp stops at damage instead of failing

	metadata *headerMetadata // set by Unwrap; nil if the header has none
	damage   error           // the error that keepsReadablePart has suppressed
}

// Unwrap implements age.Identity. It first saves the metadata of the header in d.metadata, so that
// this is available even without a key. Then it tries each of the keys. If none fits, or there are
// none, the error is ErrLocked.
func (d *decoder) Unwrap(stanzas []*age.Stanza) (fileKey []byte, err error) {
	if d.metadata, err = findMetadata(stanzas); err != nil {
		return nil, err
	}
	switch {
	case len(stanzas) == 1 && stanzas[0].Type == "scrypt":
		return nil, d.locked(errors.New("it is encrypted with a passphrase, which only age itself can ask for"))
	case d.keys == nil:
		return nil, d.locked(errors.New("the private key is needed"))
	}

	identities, err := d.keys.Load()
	if err != nil {
		return nil, d.locked(err)
	}
	for _, identity := range identities {
		if fileKey, err := identity.Unwrap(stanzas); !errors.Is(err, age.ErrIncorrectIdentity) {
			return fileKey, err
		}
	}
	return nil, d.locked(fmt.Errorf("%w in %s", ErrOtherKey, d.keys.Source))
}

// locked returns an ErrLocked with the file's name and a cause. The name is in a wrapper of its
// own, so that callers can remove it with errors.Unwrap.
func (d *decoder) locked(cause error) error {
	return fmt.Errorf("%s: %w", d.name, fmt.Errorf("%w: %w", ErrLocked, cause))
}

// classify turns an error of age into a *engine.CorruptError. It leaves io.EOF alone, and the
// errors that say nothing about the file's content: a missing key, a canceled context and an I/O
// error. offset is how much of the plaintext is intact.
func (d *decoder) classify(err error, offset int64) error {
	switch {
	case err == nil, err == io.EOF, errors.Is(err, ErrLocked), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded),
		errors.As(err, new(*fs.PathError)):
		return err
	case errors.As(err, new(*armor.Error)):
		return &engine.CorruptError{File: d.name, Offset: offset, Reason: "the ASCII armor is cut off, or its lines or white space were changed"}
	case errors.Is(err, errBadMetadata):
		return &engine.CorruptError{File: d.name, Reason: errBadMetadata.Error()}
	}
	return &engine.CorruptError{File: d.name, Offset: offset, Reason: "the encrypted file is corrupt or cut off"}
}

// stream returns the plaintext of the age file in, which may be armored.
func (d *decoder) stream(in *bufio.Reader) (io.Reader, error) {
	var ciphertext io.Reader = in
	if isArmored(peekHead(in)) {
		ciphertext = armor.NewReader(in)
	}
	plaintext, err := age.Decrypt(ciphertext, d)
	return &plaintextReader{decoder: d, r: plaintext}, d.classify(err, 0)
}

// A plaintextReader reads the plaintext in order, and passes the errors of age through classify.
type plaintextReader struct {
	*decoder
	r      io.Reader
	offset int64
}

func (r *plaintextReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	r.offset += int64(n)
	return n, r.classify(err, r.offset)
}

// section returns the plaintext of an age file that is not armored, for reading in any order by one goroutine.
func (d *decoder) section(f *os.File) (*io.SectionReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	plaintext, size, err := age.DecryptReaderAt(f, info.Size(), d)
	return io.NewSectionReader(&plaintextWindow{decoder: d, r: plaintext}, 0, size), d.classify(err, 0)
}

// windowSize is the size of a plaintextWindow's buffer, which holds four of age's 64 KiB chunks.
const windowSize = 256 << 10

// A plaintextWindow serves small reads from a buffer, because age allocates 64 KiB for each call of its ReadAt.
type plaintextWindow struct {
	*decoder
	r      io.ReaderAt
	window []byte // the plaintext at start
	start  int64
}

func (w *plaintextWindow) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		if offset < w.start || offset >= w.start+int64(len(w.window)) {
			if err := w.moveTo(offset); err != nil {
				return n, err
			}
		}
		copied := copy(p[n:], w.window[offset-w.start:])
		n += copied
		offset += int64(copied)
	}
	return n, nil
}

// moveTo decrypts the window that contains offset.
func (w *plaintextWindow) moveTo(offset int64) error {
	w.start = offset - offset%windowSize
	w.window = slices.Grow(w.window[:0], windowSize)[:windowSize]
	n, err := w.r.ReadAt(w.window, w.start)
	w.window = w.window[:n]

	// The last window may be short. That is no error as long as it contains offset.
	if err == io.EOF && offset < w.start+int64(n) {
		return nil
	}
	return w.classify(err, w.start+int64(n))
}

// readEncrypted describes the snapshot in an age file, and checks the header metadata against it.
// If verify is set, it verifies every byte. It needs little memory, and writes no plaintext to any
// file.
func readEncrypted(ctx context.Context, f *os.File, keys *Keys, verify bool) (info backup.Info, err error) {
	path := f.Name()
	d := &decoder{name: filepath.Base(path), keys: keys}
	err = d.withPlaintext(ctx, f, func(plaintext *io.SectionReader) (err error) {
		if verify {
			info, err = snapshotfile.VerifyFrom(ctx, plaintext, path)
		} else {
			info, err = snapshotfile.InfoFrom(plaintext, path)
		}
		return err
	})
	if err != nil {
		return info, err
	}
	return info, d.metadata.check(d.name, info)
}

// withPlaintext calls use with the snapshot in an age file. It writes no plaintext to any file.
func (d *decoder) withPlaintext(ctx context.Context, f *os.File, use func(*io.SectionReader) error) (err error) {
	var plaintext *io.SectionReader
	if !isArmored(headAt(f)) {
		if plaintext, err = d.section(f); err != nil {
			return err
		}
	}
	if plaintext == nil || Detect(headAt(plaintext)) == Compressed {
		// Armor and gzip can only be read in order, but a snapshot is read from both ends.
		var temp *vfs.Unlinked
		if plaintext, temp, err = d.reencrypt(progressReader{ctx, f}); err != nil {
			return err
		}
		defer temp.Close()
	}
	return use(plaintext)
}

// reencrypt unpacks in to a temporary file that is encrypted with a throwaway key. It returns the
// plaintext of that file, and the file, which the caller must close after reading.
func (d *decoder) reencrypt(in io.Reader) (*io.SectionReader, *vfs.Unlinked, error) {
	identity, err := secret.NewIdentity()
	if err != nil {
		return nil, nil, err
	}
	temp, err := vfs.WriteUnlinked(os.TempDir(), d.name, func(out io.Writer) error {
		w, err := age.Encrypt(out, identity.Recipient())
		if err != nil {
			return err
		}
		return cmp.Or(d.unpack(w, in), w.Close())
	})
	if err != nil {
		return nil, nil, err
	}

	again := &decoder{name: d.name, keys: keysOf(identity)}
	plaintext, err := again.section(temp.File)
	if err != nil {
		temp.Close()
		return nil, nil, err
	}
	return plaintext, temp, nil
}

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
	//lint:ignore SA1019 Existing X25519 keys must keep working.
	recipients, err := age.ParseRecipients(strings.NewReader(text))
	switch {
	case err != nil && strings.HasPrefix(text, "age1"):
		return nil, errors.New("the public key is mistyped or incomplete, or needs an age plugin")
	case err != nil:
		return nil, errors.New("not an age public key (age1…)")
	}
	return recipients, nil
}

// Digest identifies the set of keys, regardless of their order and of duplicates. It is "" if there
// are none.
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

// OwnKey is the value of --encrypt-to that stands for the user's own identity.
const OwnKey = "self"
