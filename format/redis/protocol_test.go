package redis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// parseStream parses a stream that arrives in pieces of the given size. It returns each command as
// quoted words, and then any error.
func parseStream(stream string, pieceSize int) (results []string) {
	p := Parser{MaxWords: 3, MaxWord: 20, MaxSize: 50}
	var pending []byte
	for piece := range slices.Chunk([]byte(stream), pieceSize) {
		pending = append(pending, piece...)
		for {
			words, length, err := p.Next(pending)
			if err != nil {
				return append(results, err.Error())
			}
			if length == 0 {
				break
			}
			results = append(results, fmt.Sprintf("%q", words))
			pending = pending[length:]
		}
	}
	return results
}

func TestParser(t *testing.T) {
	longestWord := "$20\r\n" + strings.Repeat("x", 20) + "\r\n"
	for _, test := range []struct{ stream, want string }{
		{"*2\r\n$3\r\nGET\r\n$0\r\n\r\n*1\r\n$2\r\n\r\n\r\n", `["GET" ""]; ["\r\n"]`},
		{"*0\r\n*-1\r\n", "[]; []"},
		{"*1\r\n$4\r\nPING\r", ""},
		{"*1\r\n:1\r\n", "Protocol error: expected '$', got ':'"},
		{"*4\r\n", "Protocol error: invalid multibulk length"},
		{"*" + strings.Repeat("0", maxNumber), "Protocol error: invalid multibulk length"},
		{"*1\r\n$21\r\n", "Protocol error: invalid bulk length"},
		{"*1\r\n$-1\r\n", "Protocol error: invalid bulk length"},
		{"*1\r\n$1\r\nab\r\n", "Protocol error: a string is longer than its length"},
		{"*2\r\n" + longestWord + longestWord, "Protocol error: a command may have 50 bytes"},
	} {
		for size := 1; size <= len(test.stream); size++ {
			if got := strings.Join(parseStream(test.stream, size), "; "); got != test.want {
				t.Fatalf("%q in pieces of %d bytes = %s, want %s", test.stream, size, got, test.want)
			}
		}
	}
}

// The result does not depend on how the network divides a stream.
func FuzzParser(f *testing.F) {
	f.Add("*2\r\n$3\r\nGET\r\n$1\r\na\r\n*0\r\n*1\r\n$x\r\n")
	f.Fuzz(func(t *testing.T, stream string) {
		got, want := parseStream(stream, 1), parseStream(stream, len(stream)+1)
		if !slices.Equal(got, want) {
			t.Errorf("%q byte by byte = %q, want %q", stream, got, want)
		}
	})
}

func TestReplyInBothVersions(t *testing.T) {
	for isV3, want := range map[bool]string{
		false: "*2\r\n$2\r\nk\n\r\n$-1\r\n*-1\r\n-ERR a  b\r\n",
		true:  "%1\r\n$2\r\nk\n\r\n_\r\n_\r\n-ERR a  b\r\n",
	} {
		r := Reply{V3: isV3}
		r.Map(1)
		r.Text("k\n")
		r.Null()
		r.NullArray()
		r.Error("ERR a\r\nb")
		if string(r.Buf) != want {
			t.Errorf("replies with V3=%v = %q, want %q", isV3, r.Buf, want)
		}
	}
}
