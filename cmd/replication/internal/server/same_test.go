package server

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"kvsh/engine/local"
	"kvsh/scripts/search"
)

// TestSameAnswers: kvsh answers random commands as Redis does, byte for byte, in both versions of the protocol.
func TestSameAnswers(t *testing.T) {
	redisSocket := startRedis(t)
	s := &Server{Store: memory(t)}
	kvshSocket := start(t, s)
	redis, kvsh := connect(t, redisSocket), connect(t, kvshSocket)
	redis2, kvsh2 := connect(t, redisSocket), connect(t, kvshSocket) // are never in MULTI
	commands := 0
	search.Rounds(t, 20, func(t *testing.T, r *rand.Rand) {
		s.opening.Lock() // a new store, because the history of the old one makes it slow
		s.Store.Close()
		s.Store = local.Memory(local.Options{})
		s.opening.Unlock()
		version := strconv.Itoa(2 + r.IntN(2))
		for _, c := range []*client{redis, kvsh} {
			c.say("RESET")
			c.say("HELLO", version)
			c.say("FLUSHALL")
		}
		for range 30 {
			var batch [][]string
			for range 1 + r.IntN(50) {
				batch = append(batch, randomCommands(r)...)
			}
			commands += len(batch)
			want := redis.do(batch...)
			for i, got := range kvsh.do(batch...) {
				if got != want[i] {
					t.Fatalf("after %q, %q answers %q, want %q", batch[:i], batch[i], got, want[i])
				}
			}
			pattern := randomPattern(r)
			w, g := sortedLines(redis2.say("KEYS", pattern)), sortedLines(kvsh2.say("KEYS", pattern)) // in any order
			if !slices.Equal(w, g) {
				t.Fatalf("after %q: KEYS %q answers %q, want %q", batch, pattern, g, w)
			}
		}
	})
	t.Logf("%d commands", commands)
}

func sortedLines(s string) []string { return slices.Sorted(strings.Lines(s)) }

func randomPattern(r *rand.Rand) string {
	pattern := ""
	for range r.IntN(6) {
		pattern += string(`abcde:1*?[]^-\!`[r.IntN(15)])
	}
	if r.IntN(2) == 0 {
		pattern += "*"
	}
	return pattern
}

// randomCommands returns a command, or a transaction that watches a key.
func randomCommands(r *rand.Rand) [][]string {
	if r.IntN(10) > 0 {
		return [][]string{randomCommand(r)}
	}
	// For Redis, a key that was set and deleted has changed. For kvsh, it has not.
	key := []string{"a", "b", "c"}[r.IntN(3)]
	commands := [][]string{{"WATCH", key, "other"}}
	if r.IntN(2) == 0 {
		commands = append(commands, []string{"SET", key, "changed"})
	}
	return append(commands, []string{"MULTI"}, randomCommand(r), randomCommand(r), []string{"EXEC"})
}

// randomCommand returns the words of a command, which may be wrong. The answer does not depend on the time. No value has an
// x, because 0x7 is a number for Redis.
func randomCommand(r *rand.Rand) []string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	key := func() string { return pick("a", "b", "c", "dd", "e:1", "e:2") }
	number := func() string {
		return pick("0", "1", "-1", "7", "42", "-300", "007", "+1", " 1", "1 ", "", "y", "3.0", "9223372036854775807", "-9223372036854775808",
			"9223372036854775808", strconv.Itoa(r.IntN(2000)-1000))
	}
	float := func() string {
		return pick("0.1", "0.2", "-0.3", "1e3", "5e-5", "3.14159265358979", "1e17", "-1e20", "inf", "-inf", "nan", "", "y", ".5", "5.", "1e400", "-1e4931", "9e4932", "1e5000", "1e-400", "1e-5000",
			strconv.FormatFloat(r.NormFloat64(), 'g', -1, 64), number())
	}
	value := func() string {
		return pick("", "v", "hello world", "\x00\xff\r\n", number(), float(), strings.Repeat("long ", 20))
	}
	moment := func() string {
		return pick("99999999999", "99999999998", "4102444800000", "4102444800123", "1", "-1", "0", "x", "9223372036854775807", number())
	}
	option := func(list ...string) []string {
		if r.IntN(3) > 0 {
			return nil
		}
		words := []string{pick(list...)}
		if strings.HasSuffix(words[0], "AT") && r.IntN(9) > 0 {
			words = append(words, moment())
		}
		return words
	}
	var words []string
	switch r.IntN(22) {
	case 0:
		words = []string{pick("GET", "STRLEN", "TYPE", "PEXPIRETIME", "EXPIRETIME", "GETDEL", "PERSIST", "INCR", "DECR", "get", "Incr"), key()}
	case 1, 2:
		words = slices.Concat([]string{"SET", key(), value()}, option("NX", "XX", "GET", "KEEPTTL", "EXAT", "PXAT", "nx", "WHAT"), option("NX", "XX", "GET", "KEEPTTL", "PXAT"))
	case 3:
		words = slices.Concat([]string{"GETEX", key()}, option("PERSIST", "EXAT", "PXAT", "NX"), option("PERSIST", "PXAT"))
	case 4:
		words = slices.Concat([]string{pick("EXPIREAT", "PEXPIREAT"), key(), moment()}, option("NX", "XX", "GT", "LT", "gt", "NOT"), option("NX", "XX", "GT", "LT"))
	case 5:
		words = []string{pick("INCRBY", "DECRBY"), key(), number()}
	case 6:
		words = []string{"INCRBYFLOAT", key(), float()}
	case 7:
		words = []string{pick("APPEND", "SETNX", "GETSET"), key(), value()}
	case 8:
		words = []string{"SETRANGE", key(), pick("0", "1", "5", "-1", "x", "999999999999"), value()}
	case 9:
		words = []string{pick("GETRANGE", "SUBSTR"), key(), number(), number()}
	case 10:
		words = []string{pick("MGET", "EXISTS", "TOUCH", "DEL", "UNLINK"), key(), key(), key()}
	case 11:
		words = []string{pick("MSET", "MSETNX"), key(), value(), key(), value()}
	case 12:
		words = []string{pick("RENAME", "RENAMENX"), key(), key()}
	case 13:
		words = slices.Concat([]string{"COPY", key(), key()}, option("REPLACE", "WHAT"))
		if r.IntN(3) == 0 {
			words = append(words, "DB", pick("0", "1", "2", "99", "x"))
		}
	case 14:
		words = []string{"MOVE", key(), pick("0", "1", "2", "99", "x")}
	case 15:
		words = []string{"SELECT", pick("0", "0", "1", "2", "-1", "16", "x")}
	case 16:
		words = []string{pick("PING", "MULTI", "EXEC", "DISCARD", "UNWATCH", "MULTI", "EXEC")}
	case 17, 18:
		words = []string{pick("EXEC", "MULTI")}
	case 19:
		words = []string{pick("SETEX", "PSETEX"), key(), pick("0", "-1", "x", "9223372036854775807"), value()} // all wrong
	case 20:
		words = []string{pick("PING", "ECHO", "GET", "AUTH"), value()}
	case 21:
		words = []string{pick("FLUSHDB", "FLUSHALL", "what"), pick("SYNC", "ASYNC", "x")}
		if r.IntN(3) > 0 {
			words = []string{"KEYS", key()} // without a star, there is one answer at most
		}
	}
	if r.IntN(30) == 0 { // a wrong number of words
		words = words[:1+r.IntN(len(words))]
	}
	return words
}
