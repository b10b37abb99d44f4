package format

import (
	"strings"
	"testing"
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
