package server

import (
	"fmt"
	"strings"
	"testing"
)

// TestNames: COMMAND lists commands that exist, and counts them.
func TestNames(t *testing.T) {
	all := strings.Fields(names)
	for _, name := range all {
		if find(name).run == nil {
			t.Errorf("COMMAND LIST has %s, which is unknown", name)
		}
	}
	if got, want := connect(t, start(t, &Server{Store: memory(t)})).say("COMMAND", "COUNT"), fmt.Sprintf(":%d\r\n", len(all)); got != want {
		t.Errorf("COMMAND COUNT = %q, want %q", got, want)
	}
}

// TestNoCache: a client that could cache values can connect, but gets no value that it would cache.
func TestNoCache(t *testing.T) {
	c := connect(t, start(t, &Server{Store: memory(t)}))
	if got := c.say("CLIENT", "TRACKING", "ON", "OPTIN"); got != "+OK\r\n" {
		t.Errorf("CLIENT TRACKING ON OPTIN = %q, want OK", got)
	}
	for _, commands := range [][][]string{
		{{"CLIENT", "TRACKING", "ON"}},
		{{"CLIENT", "CACHING", "YES"}, {"GET", "a"}},
		{{"CLIENT", "CACHING", "YES"}, {"MULTI"}},
	} {
		for i, got := range c.do(commands...) {
			if !strings.HasPrefix(got, "-ERR caches") {
				t.Errorf("%q = %q, want an error", commands[i], got)
			}
		}
	}
	if got := c.say("GET", "a"); strings.HasPrefix(got, "-") {
		t.Errorf("GET = %q, want an answer", got)
	}
}
