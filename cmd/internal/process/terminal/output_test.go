package terminal

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// Colors change neither where a message is wrapped, nor which lines are left intact.
func TestWrapLinesIgnoresColors(t *testing.T) {
	s := Streams{OutTerminal: true, ErrTerminal: true, Width: func() int { return 10 }}
	paint := strings.NewReplacer("<", Red, ">", "\x1b[0m")
	for text, want := range map[string]string{
		"<just fits.>\n":        "<just fits.>\n",
		"<one> <two> <three> 4": "<one> <two>\n<three> 4",
		"one <two three> four":  "one <two\nthree> four",
		"<  indented and long>": "<  indented and long>",
		"ends in a. ":           "ends in a.\n",
	} {
		if got := s.WrapLines(paint.Replace(text)); got != paint.Replace(want) {
			t.Errorf("WrapLines(%q) = %q, want %q", paint.Replace(text), got, paint.Replace(want))
		}
	}
}

// A remark comes after the data that was written before it.
func TestRemarkAfterData(t *testing.T) {
	var out bytes.Buffer
	s := New(Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	if _, err := s.Data.WriteString("data\n"); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(s.Notes, "remark")
	if got := out.String(); got != "data\nremark\n" {
		t.Errorf("the output is %q", got)
	}
}
