package redis

import (
	"math"
	"strconv"
	"strings"
)

// A Space is the keyspace that the commands read and change. It holds only strings.
//
// If a key is set with an expiry in the past, the Space decides what happens. A server deletes the
// key. An import keeps it for the commands that follow, as Redis does when it reads a file.
type Space interface {
	Get(key []byte) (Value, error) // returns the zero Value if the key does not exist
	Set(key []byte, v Value) error
	Delete(key []byte) (existed bool, err error)
}

// A Value is the content of a key and its expiry.
type Value struct {
	Exists  bool
	Bytes   []byte
	Expires int64 // Unix time in milliseconds, or 0 if the key never expires
	Cause   Cause // why a command sets the value; Get leaves it zero
}

// A Cause says how a new value follows from the old one. A Space may ignore it.
type Cause uint8

const (
	Replaced    Cause = iota // any write that is not one of the following
	Incremented              // an amount other than 0 was added to a number
	Retimed                  // only the expiry has changed
)

// An Error is the reply to an invalid command. It begins with a code such as ERR, as clients
// expect.
type Error string

func (e Error) Error() string { return string(e) }

// The errors that several commands return.
const (
	ErrSyntax  Error = "ERR syntax error"
	ErrInteger Error = "ERR value is not an integer or out of range"

	errTooLong Error = "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
)

// A Command describes a Redis command on strings. Find returns one, and Call.Run runs it.
type Command struct {
	Name   string // in upper case
	Words  int    // the number of words, including the name; -n means at least n
	Writes bool   // the command may change keys
	run    func(*Call)
}

// Find returns the command with the given name, which must be in upper case. It uses a switch,
// because a map would have to be built whenever the program starts.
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

// CheckWords returns an error if the named command has too many or too few words. want has the
// meaning of Command.Words, and words is the actual number.
func CheckWords(name string, want, words int) error {
	if words == want || (want < 0 && words >= -want) {
		return nil
	}
	return wrongWords(name)
}

func wrongWords(name string) Error {
	return Error("ERR wrong number of arguments for '" + strings.ToLower(name) + "' command")
}

// A Call is one execution of a command. The caller fills in the exported fields and calls Run.
//
// A Call remembers its first error. After that, load, store and remove do nothing, so the code of a
// command need not check each step.
type Call struct {
	Space    Space
	Words    [][]byte // the command's name and its arguments
	Now      int64    // Unix time in milliseconds, for relative expiries
	Reply    *Reply   // the reply is appended to it
	MaxValue int      // the longest value that APPEND and SETRANGE may produce, in bytes

	name string // Command.Name, which tells apart commands that share a method
	err  error  // the first error
}

// Run runs cmd and appends its reply to c.Reply. It returns an Error if the command is invalid, and
// passes on any error of the Space. After an error, c.Reply is as it was before, but some keys may
// already have been changed.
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

// fail records err, unless the command has already failed.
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

func (c *Call) store(key, value []byte, expires int64) { c.storeAs(Replaced, key, value, expires) }

func (c *Call) storeAs(cause Cause, key, value []byte, expires int64) {
	if c.err == nil {
		c.err = c.Space.Set(key, Value{Exists: true, Bytes: value, Expires: expires, Cause: cause})
	}
}

func (c *Call) remove(key []byte) (existed bool) {
	if c.err == nil {
		existed, c.err = c.Space.Delete(key)
	}
	return existed
}

// integer parses an integer. If the text is invalid, it fails the command.
func (c *Call) integer(text []byte) int64 {
	n, ok := Integer(text)
	if !ok {
		c.fail(ErrInteger)
	}
	return n
}

// Integer parses a 64-bit integer as Redis does. Only the canonical spelling is valid, so a plus
// sign or leading zeros are refused.
func Integer(text []byte) (n int64, ok bool) {
	if len(text) > 20 { // the length of math.MinInt64 in decimal
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == string(text)
}

// moment parses an expiry and returns it in Unix milliseconds. If the expiry is invalid or would
// overflow, it fails the command. unit is named as in the options of SET: EX and EXAT are in
// seconds, and PX and PXAT in milliseconds. EX and PX count from now, and the others are Unix
// times.
func (c *Call) moment(unit string, text []byte) int64 {
	n := c.integer(text)
	invalid := Error("ERR invalid expire time in '" + strings.ToLower(c.name) + "' command")

	// Only the EXPIRE commands accept zero or a negative time, which makes the key expire at once.
	if n <= 0 && !strings.Contains(c.name, "EXPIRE") {
		c.fail(invalid)
	}

	if unit[0] == 'E' { // EX or EXAT
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			c.fail(invalid)
		}
		n *= 1000
	}
	if len(unit) == 2 { // EX or PX
		if n > math.MaxInt64-c.Now {
			c.fail(invalid)
		}
		n += c.Now
	}
	return max(n, 1) // 0 would mean that the key never expires
}

// value replies with the bytes of v, or with null if the key does not exist.
func (c *Call) value(v Value) {
	if v.Exists {
		c.Reply.Bulk(v.Bytes)
	} else {
		c.Reply.Null()
	}
}
