package server

import "testing"

// WATCH sees a missing key appear, unless it is gone again by EXEC, as the manual says.
func TestWatchOfMissingKey(t *testing.T) {
	c := connect(t, start(t, &Server{Store: memory(t)}))
	for deleted, want := range map[string]string{"other": "*-1\r\n", "k": "*1\r\n+PONG\r\n"} {
		c.say("DEL", "k")
		c.say("WATCH", "k")
		c.say("SET", "k", "1")
		c.say("DEL", deleted)
		if got := c.exec("PING"); got != want {
			t.Errorf("EXEC after SET k and DEL %s = %q, want %q", deleted, got, want)
		}
	}
}
