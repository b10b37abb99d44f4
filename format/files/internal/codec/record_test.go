package codec

import (
	"strings"
	"testing"
	"time"
)

func TestParseExpiry(t *testing.T) {
	future := time.Date(2030, 1, 31, 8, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		name, text string
		want       time.Time
		fault      string
	}{
		{name: "expires", text: ""},
		{name: "ttl", text: "-1"},
		{name: "expires", text: "2030-01-31T09:00:00+01:00", want: future},
		{name: "expiration", text: "1896076800", want: future},
		{name: "expires", text: "1.5", want: time.UnixMilli(1500)},
		{name: "expires", text: "2030", fault: "could be a date or a Unix time"},
		{name: "expires", text: "20300131", fault: "could be a date or a Unix time"},
		{name: "expires", text: "soon", fault: "expected a time"},
		{name: "ttl", text: "0", fault: "expected seconds"},
	} {
		got, fault := ParseExpiry(test.name, []byte(test.text))
		isRightFault := strings.Contains(fault, test.fault) && (fault == "") == (test.fault == "")
		if !got.Equal(test.want) || !isRightFault {
			t.Errorf("ParseExpiry(%q, %q) = %v, %q, want %v, %q", test.name, test.text, got, fault, test.want, test.fault)
		}
	}
}
