package redis

import (
	"math"
	"strconv"
	"strings"
)

// A Space has the strings that the commands read and change. If a key is set with an expiry in the past, a server deletes
// it, and an import keeps it for the commands that follow, as Redis does when it reads a file.
type Space interface {
	Get(key []byte) (Value, error) // the zero Value if there is no key
	Set(key []byte, v Value) error
	Delete(key []byte) (existed bool, err error)
}

// A Value is a string and when it expires.
type Value struct {
	Exists  bool
	Bytes   []byte
	Expires int64 // Unix time in milliseconds; 0: never
}

// An Error is the answer to a bad command. It begins with a code, as clients expect it.
type Error string

func (e Error) Error() string { return string(e) }

// The errors that several commands return.
const (
	ErrSyntax  Error = "ERR syntax error"
	ErrInteger Error = "ERR value is not an integer or out of range"

	errTooLong Error = "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
)

// A Command is a command on strings.
type Command struct {
	Name   string
	Words  int // that it has, with the name; if negative, it has at least -Words
	Writes bool
	run    func(*Call)
}

// Find returns the command with a name in capital letters. It is a switch, because a map would be built whenever a
// program starts.
func Find(name string) (c Command, ok bool) {
	switch name {
	case "GET":
		c = Command{name, 2, false, (*Call).get}
	case "MGET":
		c = Command{name, -2, false, (*Call).mget}
	case "GETRANGE", "SUBSTR":
		c = Command{name, 4, false, (*Call).getRange}
	case "STRLEN":
		c = Command{name, 2, false, (*Call).strlen}
	case "EXISTS", "TOUCH":
		c = Command{name, -2, false, (*Call).exists}
	case "TYPE":
		c = Command{name, 2, false, (*Call).typeOf}
	case "TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME":
		c = Command{name, 2, false, (*Call).ttl}
	case "SET":
		c = Command{name, -3, true, (*Call).set}
	case "SETEX", "PSETEX":
		c = Command{name, 4, true, (*Call).setEx}
	case "SETNX":
		c = Command{name, 3, true, (*Call).setNX}
	case "MSET":
		c = Command{name, -3, true, (*Call).mset}
	case "MSETNX":
		c = Command{name, -3, true, (*Call).msetNX}
	case "GETSET":
		c = Command{name, 3, true, (*Call).getSet}
	case "GETDEL":
		c = Command{name, 2, true, (*Call).getDel}
	case "GETEX":
		c = Command{name, -2, true, (*Call).getEx}
	case "APPEND":
		c = Command{name, 3, true, (*Call).append}
	case "SETRANGE":
		c = Command{name, 4, true, (*Call).setRange}
	case "INCR":
		c = Command{name, 2, true, (*Call).incr}
	case "DECR":
		c = Command{name, 2, true, (*Call).decr}
	case "INCRBY":
		c = Command{name, 3, true, (*Call).incr}
	case "DECRBY":
		c = Command{name, 3, true, (*Call).decr}
	case "INCRBYFLOAT":
		c = Command{name, 3, true, (*Call).incrFloat}
	case "DEL", "UNLINK":
		c = Command{name, -2, true, (*Call).del}
	case "EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT":
		c = Command{name, -3, true, (*Call).expire}
	case "PERSIST":
		c = Command{name, 2, true, (*Call).persist}
	}
	return c, c.run != nil
}

// CheckWords returns an error if a command has too many or too few words.
func CheckWords(name string, want, words int) error {
	if words == want || (want < 0 && words >= -want) {
		return nil
	}
	return wrongWords(name)
}

func wrongWords(name string) Error {
	return Error("ERR wrong number of arguments for '" + strings.ToLower(name) + "' command")
}

// A Call is a command that runs. If a step fails, the later ones change nothing.
type Call struct {
	Space    Space
	Words    [][]byte
	Now      int64 // Unix time in milliseconds
	Reply    *Reply
	MaxValue int // bytes

	name string
	err  error
}

// Run runs a command. It returns an Error if the command is wrong, and any other error if the space has failed. Then
// there is no answer in Reply, but some keys may have been set.
func (c *Call) Run(cmd Command) error {
	c.name, c.err = cmd.Name, CheckWords(cmd.Name, cmd.Words, len(c.Words))
	begin := len(c.Reply.Buf)
	if c.err == nil {
		cmd.run(c)
	}
	if c.err != nil {
		c.Reply.Buf = c.Reply.Buf[:begin]
	}
	return c.err
}

// fail ends the command with an error, unless it has already failed.
func (c *Call) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

func (c *Call) load(key []byte) (v Value) {
	if c.err == nil {
		v, c.err = c.Space.Get(key)
	}
	return v
}

func (c *Call) store(key, value []byte, expires int64) {
	if c.err == nil {
		c.err = c.Space.Set(key, Value{Exists: true, Bytes: value, Expires: expires})
	}
}

func (c *Call) remove(key []byte) (existed bool) {
	if c.err == nil {
		existed, c.err = c.Space.Delete(key)
	}
	return existed
}

func (c *Call) integer(text []byte) int64 {
	n, ok := Integer(text)
	if !ok {
		c.fail(ErrInteger)
	}
	return n
}

// Integer reads a number of 64 bits. Redis knows one way to write each number: no plus sign, no zeros before it.
func Integer(text []byte) (n int64, ok bool) {
	if len(text) > 20 {
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == string(text)
}

// moment reads a time. EX and EXAT are in seconds, PX and PXAT in milliseconds. EX and PX are from now.
func (c *Call) moment(unit string, text []byte) int64 {
	n := c.integer(text)
	invalid := Error("ERR invalid expire time in '" + strings.ToLower(c.name) + "' command")
	if n <= 0 && !strings.Contains(c.name, "EXPIRE") { // EXPIRE with a time in the past deletes the key
		c.fail(invalid)
	}
	if unit[0] == 'E' {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			c.fail(invalid)
		}
		n *= 1000
	}
	if len(unit) == 2 {
		if n > math.MaxInt64-c.Now {
			c.fail(invalid)
		}
		n += c.Now
	}
	return max(n, 1) // 0 would be never
}

// value answers with a value, or that there is none.
func (c *Call) value(v Value) {
	if v.Exists {
		c.Reply.Bulk(v.Bytes)
	} else {
		c.Reply.Null()
	}
}
