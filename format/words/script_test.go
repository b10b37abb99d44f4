package words

import (
	"strings"
	"testing"
	"time"
)

func TestPositionsOfCommands(t *testing.T) {
	script := NewScript("s", strings.NewReader("a; b 'x\ny'; c\n d\n"))
	for _, want := range []string{"s:1:1 s:1:2", "s:1:4 s:2:3", "s:2:5 s:2:6", "s:3:2 s:3:3"} {
		c, err := script.Next()
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Position().String() + " " + c.End().String(); got != want {
			t.Errorf("%q begins and ends at %s, want %s", c.Texts(nil), got, want)
		}
	}
}

// Finding a position does not search the line. Otherwise this test would read 400 GB.
func TestPositionsInALongLine(t *testing.T) {
	const commands, padding = 50_000, 8 << 20
	text := strings.Repeat(" ", padding) + strings.Repeat("a;", commands)
	script := NewScript("s", strings.NewReader(text))
	deadline := time.Now().Add(30 * time.Second)
	for i := range commands {
		c, err := script.Next()
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("command %d was not reached in time: %v", i, err)
		}
		if got, want := c.Position().Column, padding+2*i+1; got != want {
			t.Fatalf("command %d is in column %d, want %d", i, got, want)
		}
	}
}
