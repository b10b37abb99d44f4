package server

import (
	"fmt"
	"strings"
	"testing"
)

// TestScanAbandoned: however many scans were begun meanwhile, and even if the server has forgotten its cursors, a scan can go on.
func TestScanAbandoned(t *testing.T) {
	s := &Server{Store: memory(t)}
	c := connect(t, start(t, s))
	for i := range 30 {
		c.say("SET", fmt.Sprintf("%02d", i), "")
	}
	page := func(cursor string) (next, first string) {
		t.Helper()
		answer := strings.Split(c.say("SCAN", cursor), "\r\n")
		if len(answer) < 6 {
			t.Fatalf("SCAN %s = %q, want keys", cursor, answer)
		}
		return answer[2], answer[5]
	}
	cursor, _ := page("0")
	for range 5000 {
		page("0")
	}
	if _, first := page(cursor); first != "10" {
		t.Errorf("after other scans, the second page begins with %q, want 10", first)
	}
	s.mu.Lock()
	s.cursors = cursors{}
	s.mu.Unlock()
	if _, first := page(cursor); first != "10" {
		t.Errorf("after the cursors were forgotten, the second page begins with %q, want 10", first)
	}
}
