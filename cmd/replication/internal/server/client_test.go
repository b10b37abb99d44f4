package server

import (
	"fmt"
	"regexp"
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

// TestHelloLikeRedis: the fields of HELLO have the order of Redis, for libraries that read them by
// position.
func TestHelloLikeRedis(t *testing.T) {
	redis, kvsh := connect(t, startRedis(t)), connect(t, start(t, &Server{}))
	varying := regexp.MustCompile(`(version\r\n)\S+\r\n\S+|(id\r\n)\S+`)
	for _, protocol := range []string{"2", "3"} {
		got := varying.ReplaceAllString(kvsh.say("HELLO", protocol), "$1$2")
		want := varying.ReplaceAllString(redis.say("HELLO", protocol), "$1$2")
		if got != want {
			t.Errorf("HELLO %s = %q, want %q", protocol, got, want)
		}
	}
}

// TestUnknownSubcommand: the error does not advise HELP, which is unknown too.
func TestUnknownSubcommand(t *testing.T) {
	c := connect(t, start(t, &Server{Store: memory(t)}))
	for _, name := range []string{"CLIENT", "CONFIG", "OBJECT"} {
		if got, want := c.say(name, "HELP"), "-ERR unknown subcommand 'HELP'.\r\n"; got != want {
			t.Errorf("%s HELP = %q, want %q", name, got, want)
		}
	}
}
