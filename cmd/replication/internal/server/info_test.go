package server

import (
	"strings"
	"testing"

	"kvsh/engine/local"
)

func TestInfoAndMemoryUsage(t *testing.T) {
	db := local.Memory(local.Options{})
	defer db.Close()
	c := connect(t, start(t, &Server{Store: db}))
	for _, test := range []struct{ command, want string }{
		{"SET a 12345", "+OK"},
		{"SET b 1 EX 1000000", "+OK"},
		{"COPY a a DB 3", ":1"},
		{"INFO", "connected_clients:1\r\n"},
		{"INFO stats", "total_commands_processed:4\r\n"},
		{"INFO keyspace", "# Keyspace\r\ndb0:keys=2,expires=1,avg_ttl="},
		{"INFO", "\r\ndb3:keys=1,expires=0,avg_ttl=0\r\n"},
		{"INFO nonsense", "$0\r\n"},
		{"MEMORY USAGE a", ":6"},
		{"memory usage a samples 0", ":6"},
		{"MEMORY USAGE missing", "$-1"},
		{"MEMORY USAGE a b", "-ERR syntax"},
		{"MEMORY DOCTOR", "-ERR only MEMORY USAGE"},
	} {
		if got := c.do(strings.Fields(test.command))[0]; !strings.Contains(got, test.want) {
			t.Errorf("%s = %q, want %q in it", test.command, got, test.want)
		}
	}
}

func TestScriptWarning(t *testing.T) {
	db := local.Memory(local.Options{})
	defer db.Close()
	warnings := make(chan string, 10)
	socket := start(t, &Server{Store: db, Warn: func(text string) { warnings <- text }})
	for _, test := range []struct {
		command  string
		warnings int
	}{{"HSET h f v", 0}, {"eval return 0", 1}, {"EVALSHA abc 0", 1}} {
		got := connect(t, socket).do(strings.Fields(test.command))[0]
		if !strings.HasPrefix(got, "-ERR unknown command") || len(warnings) != test.warnings {
			t.Errorf("%s = %q, with %d warnings so far, want a refusal and %d", test.command, got, len(warnings), test.warnings)
		}
	}
}
