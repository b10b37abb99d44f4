package table

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// mixedContent returns about size bytes of text, noise, long runs and distant repetitions.
func mixedContent(r *rand.Rand, size int) []byte {
	content := []byte{0}
	for len(content) < size {
		n := 1 + r.IntN(1+size/4)
		switch r.IntN(4) {
		case 0:
			for range 1 + n/20 {
				content = fmt.Appendf(content, `{"id":%d,"n":%x}`, r.IntN(1000), r.Uint32())
			}
		case 1:
			for range n {
				content = append(content, byte(r.Uint32()))
			}
		case 2:
			content = append(content, bytes.Repeat([]byte{byte(r.Uint32())}, n)...)
		default:
			from := r.IntN(len(content))
			content = append(content, content[from:min(from+n, len(content))]...)
		}
	}
	return content
}

// An inflation is what a decoder makes of a stream.
type inflation struct {
	content []byte
	outcome string
	unread  int // bytes after the end of a complete stream
}

func inflateWith(newReader func(io.Reader) io.ReadCloser, stream []byte) inflation {
	in := bytes.NewReader(stream)
	content, err := io.ReadAll(newReader(in))
	if _, isCorrupt := errors.AsType[flate.CorruptInputError](err); isCorrupt {
		return inflation{outcome: "corrupt"} // Nobody uses the content.
	}
	if err != nil {
		return inflation{content: content, outcome: err.Error()}
	}
	return inflation{content, "complete", in.Len()}
}

// agreesWith reports whether a result matches the standard library's result. The standard library
// may give up a few codes earlier in a stream that is cut off.
func (got inflation) agreesWith(standard inflation) bool {
	if got.outcome != standard.outcome || got.unread != standard.unread {
		return false
	}
	if got.outcome == "complete" {
		return bytes.Equal(got.content, standard.content)
	}
	return bytes.HasPrefix(got.content, standard.content)
}

// compress/flate is the reference decoder. Ours must read a snapshot in the same way. In a salvage,
// it must find the same ends of runs, and recover at least as much of a truncated run.
func TestDecodersAgree(t *testing.T) {
	levels := []int{flate.BestSpeed, flate.BestSpeed, flate.DefaultCompression, flate.HuffmanOnly, flate.NoCompression}
	search.Rounds(t, testenv.SizeFor(t, 40, 400), func(t *testing.T, r *rand.Rand) {
		content := mixedContent(r, 1<<r.IntN(18))
		var compressed bytes.Buffer
		w, _ := flate.NewWriter(&compressed, levels[r.IntN(len(levels))])
		w.Write(content)
		w.Close()
		intact := compressed.Bytes()
		compare := func(name string, stream []byte) {
			got, want := inflateWith(newInflater, stream), inflateWith(flate.NewReader, stream)
			if !got.agreesWith(want) {
				t.Fatalf("%s of %d: %s after %d bytes with %d unread, want %s after %d with %d", name, len(intact),
					got.outcome, len(got.content), got.unread, want.outcome, len(want.content), want.unread)
			}
			run := make([]byte, len(content))
			err := decompressRun(run, stream)
			isRun := want.outcome == "complete" && len(want.content) == len(run)
			if (err == nil) != isRun || (isRun && !bytes.Equal(run, want.content)) {
				t.Fatalf("%s of %d: decompressRun = %v, want the standard library's result, which is %s", name, len(intact), err, want.outcome)
			}
		}
		compare("all bytes", intact)
		compare("more than all bytes", append(bytes.Clone(intact), "the next run follows here"...))
		for range 8 {
			at := r.IntN(min(len(intact), 1<<r.IntN(20))) // often among the codes at the start
			compare(fmt.Sprint("cut at byte ", at), intact[:at])
			if !bytes.HasPrefix(content, inflateWith(newInflater, intact[:at]).content) {
				t.Fatalf("cut at byte %d of %d: the decoder invents content", at, len(intact))
			}
			flipped := bytes.Clone(intact)
			flipped[at] ^= 1 << r.IntN(8)
			compare(fmt.Sprint("flip in byte ", at), flipped)
		}
	})
}

// Text without repetitions shrinks to nearly the bits that its alphabet needs, in a run and in a section.
func TestRandomTextShrinks(t *testing.T) {
	r := search.Rand(t)
	for alphabet, percent := range map[string]int{
		"0123456789":       46,
		"0123456789abcdef": 54,
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/": 77,
	} {
		text := make([]byte, 2*sectionChunkSize)
		for i := range text {
			text[i] = alphabet[r.IntN(len(alphabet))]
		}

		const runSize = 32 << 10
		if run := new(runEncoder).encode(text[:runSize], true); len(run.data)*100 > runSize*percent {
			t.Errorf("a run of %q has %d of %d bytes, want at most %d%%", alphabet, len(run.data), runSize, percent)
		}
		tab := openBytes(t, writeWithSections(t, r, nil, text))
		if size := int(tab.Info.sections[LogSection].size); size*100 > len(text)*percent {
			t.Errorf("a section of %q has %d of %d bytes, want at most %d%%", alphabet, size, len(text), percent)
		}
		if got, err := io.ReadAll(tab.OpenSection(t.Context(), LogSection)); err != nil || !bytes.Equal(got, text) {
			t.Errorf("a section of %q has changed: %v", alphabet, err)
		}
	}
}
