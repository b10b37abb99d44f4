package redis

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

var errUnreadable = errors.New("unreadable")

// A mapSpace keeps its keys in memory. It cannot read the key "damaged".
type mapSpace map[string]Value

func (s mapSpace) Get(key []byte) (Value, error) {
	if string(key) == "damaged" {
		return Value{}, errUnreadable
	}
	return s[string(key)], nil
}

func (s mapSpace) Set(key []byte, v Value) error {
	s[string(key)] = v
	return nil
}

func (s mapSpace) Delete(key []byte) (bool, error) {
	existed := s[string(key)].Exists
	delete(s, string(key))
	return existed, nil
}

// run runs a command at the Unix time 1000, and returns its reply on one line.
func (s mapSpace) run(t *testing.T, line string) (string, error) {
	t.Helper()
	call := Call{Space: s, Words: bytes.Fields([]byte(line)), Now: 1000_000, Reply: new(Reply), MaxValue: 30}
	command, ok := Find(string(call.Words[0]))
	if !ok {
		t.Fatalf("%s: no such command", line)
	}
	err := call.Run(command)
	return strings.Join(strings.Fields(string(call.Reply.Buf)), " "), err
}

func TestCommands(t *testing.T) {
	space := mapSpace{}
	for _, step := range []struct{ line, want string }{
		{"SET a 1 XX", "$-1"},
		{"SET a 1 EX 60", "+OK"},
		{"INCRBY a 9", ":10"},
		{"APPEND a 5", ":3"},
		{"GETRANGE a -2 -1", "$2 05"},
		{"EXPIRETIME a", ":1060"},
		{"EXPIRE a 30 GT", ":0"},
		{"PEXPIRE a 1500 LT", ":1"},
		{"SET a 2 KEEPTTL GET", "$3 105"},
		{"TTL a", ":2"},
		{"SET a 3", "+OK"},
		{"TTL a", ":-1"},
		{"MSETNX b 1 a 1", ":0"},
		{"MGET a b", "*2 $1 3 $-1"},
		{"DEL a a b", ":1"},
		{"TTL a", ":-2"},
		{"PSETEX a 5000 7", "+OK"},
		{"TTL a", ":5"},
		{"GETEX a PERSIST", "$1 7"},
		{"TTL a", ":-1"},
		{"DECRBY a 7", ":0"},
		{"INCRBYFLOAT a -1e-30", "$1 0"},
	} {
		if got, err := space.run(t, step.line); got != step.want || err != nil {
			t.Fatalf("%s = %q, %v, want %q", step.line, got, err, step.want)
		}
	}
}

func TestFailedCommandNeitherWritesNorReplies(t *testing.T) {
	for line, want := range map[string]error{
		"SET a":                               wrongWords("SET"),
		"MSET a 1 b":                          wrongWords("MSET"),
		"SET a 1 NX XX":                       ErrSyntax,
		"SET a 1 EX 0":                        Error("ERR invalid expire time in 'set' command"),
		"INCRBY a 01":                         ErrInteger,
		"SETRANGE a 30 x":                     errTooLong,
		"APPEND a " + strings.Repeat("x", 31): errTooLong,
		"APPEND damaged x":                    errUnreadable,
		"MGET a damaged":                      errUnreadable,
	} {
		space := mapSpace{}
		reply, err := space.run(t, line)
		if !errors.Is(err, want) || reply != "" {
			t.Errorf("%s = %q, %v, want no reply and %v", line, reply, err, want)
		}
		if len(space) > 0 {
			t.Errorf("%s wrote %v, want nothing", line, space)
		}
	}
}
