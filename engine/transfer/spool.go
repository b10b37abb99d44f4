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

// A spool is an unlinked file in TMPDIR that consists of numbered parts. They are encrypted with AES-CTR, under a random key that
// exists only in memory. The zero value is ready for use, and creates the file when it gets its first part.
type spool struct {
	file    *vfs.Unlinked
	block   cipher.Block
	offsets []int64 // where each part begins, and where the last one ends
}

// add appends what fill writes as a new part, and returns its number. fill need not check for errors.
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

// keystream puts the number of the part into the upper half of the counter, so that no two parts share any of it.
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
