package changes

import (
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format"
)

// The lines of a difference fit the terminal, whatever they hold.
func TestChangeLinesFit(t *testing.T) {
	long := strings.Repeat("日本\x1b[2J", 100)
	old := &engine.Entry{Value: []byte(long)}
	changed := &engine.Entry{Value: []byte("b" + long)}
	for _, d := range []history.Difference{
		{Key: "k", New: changed}, {Key: long, Old: old}, {Key: "k", Old: old, New: changed}, {Key: long, Old: old, New: changed},
	} {
		lines := ChangeLines(&format.Options{Width: 100}, "family", d)
		for _, line := range lines {
			if n := format.Width(line); n > 100 || strings.ContainsAny(line, "\x1b\n") {
				t.Errorf("a line of %d columns: %q", n, line)
			}
		}
		if !strings.Contains(strings.Join(lines, ""), "…") {
			t.Errorf("%q does not say what was left out", lines)
		}
	}
	changed.Value = []byte(long + "end")
	if text := ChangeText(&format.Options{Width: 100}, "", history.Difference{Key: "k", Old: old, New: changed}); !strings.Contains(text, "end") {
		t.Errorf("%q does not show the difference", text)
	}
	expiring := &engine.Entry{Value: old.Value, Expires: time.Date(2030, 1, 2, 3, 4, 5, 0, time.Local)}
	got := ChangeText(&format.Options{}, "", history.Difference{Key: "a b", Old: old, New: expiring})
	if !strings.HasPrefix(got, `~ "a b" `) || !strings.HasSuffix(got, "\n    (expires)  never -> 2030-01-02 03:04:05") {
		t.Errorf("another expiry is shown as %q, want the key and both times", got)
	}
}
