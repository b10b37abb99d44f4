package codec

import (
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"kvsh/format/charset"

	"kvsh/scripts/search"
)

func TestSourceKeepsItsPositionAcrossReads(t *testing.T) {
	r := search.Rand(t)
	lines := make([]string, 5000)
	for i := range lines {
		lines[i] = strings.Repeat(string(rune('a'+i%26)), 1+r.IntN(500))
	}
	lines[len(lines)/2] = strings.Repeat("x", 2*ReadSize+1)
	source := NewSource(iotest.HalfReader(strings.NewReader(strings.Join(lines, "\n"))), "lines.txt")
	source.CountLines(1)

	offset := int64(0)
	for i, want := range lines {
		line, hasLF, err := source.NextLine()
		if string(line) != want || hasLF != (i < len(lines)-1) || err != nil {
			t.Fatalf("line %d = %.9q (%d bytes), %v, %v, want %.9q (%d bytes)", i+1, line, len(line), hasLF, err, want, len(want))
		}

		// Lines are counted lazily, so ask only now and then.
		if i%700 == 0 {
			e := source.ErrorAt(1, "wrong")
			if e.Line != int64(i+1) || e.Column != 2 || e.Offset != offset+1 {
				t.Fatalf("ErrorAt(1) = %v at byte %d, want line %d, column 2, byte %d", e, e.Offset, i+1, offset+1)
			}
		}
		source.Consume(len(line) + 1)
		offset += int64(len(line) + 1)
	}
}

func TestSourceTellsBadDataFromAFailingDisk(t *testing.T) {
	for cause, want := range map[error]string{
		io.ErrUnexpectedEOF: "stdin: byte 4: the compressed data is cut off",
		gzip.ErrChecksum:    "stdin: byte 4: the compressed data is damaged",
		charset.ErrNotUTF8:  "stdin:3: text that is not UTF-8",
		syscall.EIO:         "stdin: byte 4: " + syscall.EIO.Error(),
	} {
		source := NewSource(io.MultiReader(strings.NewReader("a\nb\n"), iotest.ErrReader(cause)), "")
		err := source.Fill()
		if err == nil || err.Error() != want {
			t.Errorf("Fill() = %v, want %s", err, want)
		}
		if got, want := errors.Is(err, cause), cause == syscall.EIO; got != want {
			t.Errorf("errors.Is(%v, its cause) = %v, want %v", err, got, want)
		}
	}
}

// A reader parses the window again after each Fill, so a large record must take few of them.
func TestLiveSourceDoublesALargeWindow(t *testing.T) {
	line := strings.Repeat("x", 1023) + "\n"
	var lines []io.Reader
	for range 8 * ReadSize / len(line) {
		lines = append(lines, strings.NewReader(line))
	}
	source := NewSource(io.MultiReader(lines...), "large.json")
	source.IsLive = true

	fills := 0
	for ; !source.EOF; fills++ {
		if err := source.Fill(); err != nil {
			t.Fatal(err)
		}
	}
	if byLine := ReadSize / len(line); fills < byLine || fills > byLine+5 {
		t.Errorf("the input took %d calls of Fill, want %d and a few more", fills, byLine)
	}
}
