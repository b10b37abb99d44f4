package edits

import (
	"testing"

	"kvsh/engine"
)

func TestOnlyTextLosesItsFinalNewline(t *testing.T) {
	for _, c := range []struct{ old, output, want string }{
		{"a", "b\n", "b"},
		{"a\x00b", "a\x00b\n", "a\x00b"},
		{"a\n", "b\n", "b\n"},
		{"a", "\x1b[1mb\n", "\x1b[1mb"},
		{"caf\xe9", "th\xe9\n", "th\xe9"},
		{"\xff\x00", "/wA=\n", "/wA="},
		{"a", "(\xb5/\xfd\n", "(\xb5/\xfd\n"},
		{`{"count":10}`, "\xa1ecount\n", "\xa1ecount\n"}, // CBOR
		{"a", "\x00a\x00\n", "\x00a\x00\n"},
		{"\xff", "\xfe\x01\n", "\xfe\x01\n"},
	} {
		if got := WithoutNewline([]byte(c.output), []byte(c.old)); string(got) != c.want {
			t.Errorf("WithoutNewline(%q, %q) = %q, want %q", c.output, c.old, got, c.want)
		}
	}
}

func TestPlainValueThatBecomesAWordGetsNoQuotes(t *testing.T) {
	for _, c := range []struct{ old, output, want string }{
		{`4`, `"auto"`, `auto`},
		{"true\n", `"auto"`, `auto`},
		{`4`, `"4"`, `"4"`},
		{`4`, `null`, `null`},
		{`off`, `"4"`, `4`},
		{`"off"`, `"auto"`, `"auto"`},
		{`{}`, `"auto"`, `"auto"`},
	} {
		all := []Entry{{Old: engine.Entry{Key: "k", Value: []byte(c.old)}, Exists: true}}
		err := Text{Object: true, Parse: true}.Take([]byte(`{"k":`+c.output+`}`), all)
		if err != nil || string(all[0].Value) != c.want {
			t.Errorf("Take(%s) over %q = %q, %v, want %q", c.output, c.old, all[0].Value, err, c.want)
		}
	}
}
