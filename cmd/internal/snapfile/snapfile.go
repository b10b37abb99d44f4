// Package snapfile reads and writes snapshot files in all their encodings: plain, compressed with gzip, and encrypted with
// age. It never puts the plaintext of an encrypted snapshot in a file that has a name.
package snapfile

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"

	"kvsh/engine/backup"
	"kvsh/engine/vfs"

	"filippo.io/age/armor"
)

// An Encoding says how a snapshot is stored in a file.
type Encoding int

const (
	Plain      Encoding = iota // also any file that is not a snapshot
	Compressed                 // with gzip
	Encrypted                  // with age; the file may be armored, and its plaintext compressed
)

const (
	gzipMagic = "\x1f\x8b"
	ageMagic  = "age-encryption.org/"

	headSize = 2048 // bytes that decide the encoding; armor may begin with 1,024 bytes of white space
)

// EncodingOf returns the encoding of a file, whatever its name is.
func EncodingOf(path string) Encoding {
	f, err := vfs.OS.Open(path) // does not wait for a pipe
	if err != nil {
		return Plain
	}
	defer f.Close()
	return Detect(headAt(f))
}

// Detect returns the encoding of a file that begins with head.
func Detect(head []byte) Encoding {
	switch {
	case bytes.HasPrefix(head, []byte(gzipMagic)):
		return Compressed
	case bytes.HasPrefix(head, []byte(ageMagic)), isArmored(head):
		return Encrypted
	}
	return Plain
}

func isArmored(head []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(head), []byte(armor.Header))
}

// headAt and peekHead return the beginning of a file. They ignore errors, which the next read runs into again.
func headAt(r io.ReaderAt) []byte {
	head := make([]byte, headSize)
	n, _ := r.ReadAt(head, 0)
	return head[:n]
}

func peekHead(r *bufio.Reader) []byte {
	head, _ := r.Peek(headSize)
	return head
}

// InfoOf describes a snapshot by its content, and verifies both of its ends. If it is compressed or armored, that takes
// reading all of it. If keys do not open it, the error is ErrLocked.
func InfoOf(ctx context.Context, path string, keys *Keys) (backup.Info, error) {
	return describe(ctx, path, keys, false)
}

// Verify is like InfoOf, but verifies every byte.
func Verify(ctx context.Context, path string, keys *Keys) (backup.Info, error) {
	return describe(ctx, path, keys, true)
}

func describe(ctx context.Context, path string, keys *Keys, verify bool) (info backup.Info, err error) {
	read := func(path string) (backup.Info, error) {
		if verify {
			return backup.Verify(ctx, nil, path)
		}
		return backup.InfoOf(nil, path)
	}
	encoding := EncodingOf(path)
	if encoding == Plain {
		return read(path)
	}
	f, err := os.Open(path)
	if err != nil {
		return info, err
	}
	defer f.Close()
	file, err := f.Stat()
	if err != nil {
		return info, err
	}
	if encoding == Encrypted {
		info, err = readEncrypted(ctx, f, keys, verify)
	} else {
		// A snapshot is read from both ends, so it has to be decompressed first.
		var plain *vfs.Unlinked
		if plain, err = Unpack(ctx, f, filepath.Base(path), os.TempDir(), nil); err != nil {
			return info, err
		}
		defer plain.Close()
		info, err = read(plain.Path)
	}
	info.Path, info.Size = path, file.Size()
	return info, err
}
