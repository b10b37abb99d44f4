package format

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// TSV that is copied from a terminal can be imported, so it has no escapes other than TSV's own.
func TestTSVIsTheSameOnTerminal(t *testing.T) {
	const want = "value\na\u00a0b\\x1b\n"
	for _, o := range []Options{{Mode: TSV, Header: true}, {Mode: TSV, Terminal: true}} {
		var out strings.Builder
		rows := NewRows(&out, o, Column{Name: "value", Kind: Bytes})
		if err := rows.Row("a\u00a0b\x1b"); err != nil {
			t.Fatal(err)
		}
		if err := rows.Close(); err != nil || out.String() != want {
			t.Errorf("with Terminal = %t, the output is %q, %v, want %q", o.Terminal, out.String(), err, want)
		}
	}
}

func TestRunesThatTSVEscapes(t *testing.T) {
	var got []string
	for r := range unicode.MaxRune + 1 {
		if text := "a" + string(r); string(AppendTSV(nil, []byte(text))) != text {
			got = append(got, fmt.Sprintf("%x", r))
		}
	}

	var want []string
	for _, span := range [][2]rune{{0, 0x1f}, {'\\', '\\'}, {0x7f, 0x9f}, {0x2028, 0x202e}, {0x2066, 0x2069}} {
		for r := span[0]; r <= span[1]; r++ {
			want = append(want, fmt.Sprintf("%x", r))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("AppendTSV escapes %v, want %v", got[:min(len(got), 100)], want)
	}
}
