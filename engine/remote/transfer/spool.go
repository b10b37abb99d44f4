package transfer

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"io"
	"os"

	"kvsh/engine/vfs"
)

// A spool is an append-only temporary file in TMPDIR. It consists of parts, which are numbered from
// 0, written once, and can be read independently of each other.
//
// The file is unlinked, and the parts are encrypted with AES-CTR under a random key that exists
// only in memory. So no readable data reaches the disk, even if the process is killed.
//
// The zero value is ready for use, and creates the file when it gets its first part. A spool is not
// safe for concurrent use.
type spool struct {
	file    *vfs.Unlinked
	block   cipher.Block
	offsets []int64 // part i is at [offsets[i], offsets[i+1])
}

// add appends the bytes that fill writes as a new part, and returns its number. fill need not check
// for errors, because a bufio.Writer keeps the first one and Flush returns it.
func (s *spool) add(fill func(*bufio.Writer)) (part int, err error) {
	if s.file == nil {
		if err := s.create(); err != nil {
			return 0, err
		}
	}

	part = len(s.offsets) - 1
	w := bufio.NewWriterSize(cipher.StreamWriter{S: s.keystream(part), W: s.file}, 32<<10)
	fill(w)
	if err := w.Flush(); err != nil {
		return 0, err
	}

	end, err := s.file.Seek(0, io.SeekCurrent)
	s.offsets = append(s.offsets, end)
	return part, err
}

// create chooses an AES-256 key, and creates the empty file.
func (s *spool) create() (err error) {
	key := make([]byte, 32)
	rand.Read(key)
	s.block, err = aes.NewCipher(key)
	if err != nil {
		return err
	}
	s.offsets = []int64{0}
	s.file, err = vfs.WriteUnlinked(os.TempDir(), "history", func(io.Writer) error { return nil })
	return err
}

// open returns the plain text of a part.
func (s *spool) open(part int) io.Reader {
	begin, end := s.offsets[part], s.offsets[part+1]
	return cipher.StreamReader{S: s.keystream(part), R: io.NewSectionReader(s.file, begin, end-begin)}
}

// keystream returns the cipher stream of a part. CTR mode must not use a counter value twice with
// one key, so the upper 64 bits of the counter are the number of the part.
func (s *spool) keystream(part int) cipher.Stream {
	counter := make([]byte, aes.BlockSize)
	binary.BigEndian.PutUint64(counter, uint64(part))
	return cipher.NewCTR(s.block, counter)
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close()
	}
}
