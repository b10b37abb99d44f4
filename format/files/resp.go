package files

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"kvsh/format"
	"kvsh/format/redis"
)

// RESP is commands in the Redis protocol. What kvsh writes feeds "redis-cli --pipe" and is
// an append-only file that Redis 6.2 and later load. Column families are left out.
//
//	*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n
//	*5\r\n$3\r\nSET\r\n$1\r\nb\r\n$1\r\n2\r\n$4\r\nPXAT\r\n$13\r\n1796083200000\r\n
//
// The reader takes append-only files of Redis and Valkey, which may begin with a dump (RDB). RedisFiles puts several
// of them together.
//
// Database 0 is the default column family, 1 is db1, and so on. A file cut inside a
// command or a transaction is refused. A cut between two commands does not show.
type respEncoder struct {
	w     *bufio.Writer
	reply redis.Reply // its buffer is used again
}

func (e *respEncoder) write(r *Record) error {
	e.reply.Buf = e.reply.Buf[:0]
	if r.Expires.IsZero() {
		e.reply.Array(3)
	} else {
		e.reply.Array(5)
	}
	e.reply.Text("SET")
	e.reply.Bulk(r.Key)
	e.reply.Bulk(r.Value)
	if !r.Expires.IsZero() {
		e.reply.Text("PXAT")
		e.reply.Text(strconv.FormatInt(max(r.Expires.UnixMilli(), 1), 10)) // Redis refuses 0
	}
	_, err := e.w.Write(e.reply.Buf)
	return err
}

func (e *respEncoder) end() error { return nil }

// A redisReader reads RESP and RDB, of which the former may begin with the latter.
type redisReader struct {
	*Importer
	parser redis.Parser
	words  [][]byte // of the command just read, in the window
	db     string   // the column family that SELECT chose
	inside bool     // of MULTI and EXEC

	// Commands like INCR need the value of before. known has what the file has set, up to
	// knownLimit bytes; then it is emptied, and commands that need it are refused.
	known     map[redisKey]redis.Value
	knownSize int
	forgot    bool

	reply redis.Reply // of the commands, which nobody reads

	isValkey   bool   // the dump is
	crc        uint64 // of the dump so far
	key, value []byte // of the dump
}

type redisKey struct{ db, key string }

const (
	knownLimit = 32 << 20 // bytes, with redisEntrySize for each key

	redisEntrySize = 128
)

func (m *redisReader) read() error {
	m.known = map[redisKey]redis.Value{}
	m.parser = redis.Parser{MaxWords: 1 << 20, MaxWord: maxRecordText, MaxSize: math.MaxInt}
	if isDump(m.window()) {
		if err := m.dump(); err != nil {
			return err
		}
		m.db = ""
	} else if m.Format == RDB {
		return m.fail(0, "expected "+rdbMagic+" at the start of a Redis dump")
	}
	for {
		n, err := m.command()
		switch {
		case err != nil:
			return err
		case n == 0 && m.inside:
			return m.fail(0, "cut off: MULTI without EXEC")
		case n == 0:
			return nil
		case len(m.words) > 0: // else it is a comment
			if err := m.do(); err != nil {
				return err
			}
		}
		m.use(n)
	}
}

// command splits the command that the window begins with into words. It returns its length, and 0 at the end of the file.
func (m *redisReader) command() (n int, err error) {
	if err := m.atLeast(1); err != nil {
		return 0, err
	}
	if w := m.window(); len(w) > 0 && w[0] == '#' { // as Redis writes the time into an append-only file
		m.words = nil
		line, _, err := m.nextLine()
		return min(len(line)+1, len(m.window())), err
	}
	for {
		m.words, n, err = m.parser.Next(m.window())
		switch {
		case err != nil || n > 0 && len(m.words) == 0:
			return 0, m.fail(m.parser.At(), "not a Redis protocol command")
		case n > 0:
			return n, nil
		case m.eof && len(m.window()) == 0:
			return 0, nil
		case m.eof:
			return 0, m.fail(len(m.window()), "cut off inside a command")
		}
		if err := m.more(); err != nil {
			return 0, err
		}
	}
}

// do carries out the command just read.
func (m *redisReader) do() error {
	name, args := strings.ToUpper(string(m.words[0][:min(len(m.words[0]), 24)])), m.words[1:]
	if c, ok := redis.Find(name); ok {
		return m.run(c)
	}
	switch name {
	case "SELECT":
		n, err := strconv.ParseUint(string(bytes.Join(args, []byte{' '})), 10, 31)
		if err != nil {
			return m.fail(0, "SELECT without a database number")
		}
		m.choose(n)
		return nil
	case "MULTI", "EXEC": // what is between them counts at once: a file that ends there is refused
		m.inside = name == "MULTI"
		return nil
	case "FLUSHALL", "FLUSHDB":
		if m.forgot {
			return m.forgotten()
		}
		for k := range m.known {
			if name == "FLUSHALL" || k.db == m.db {
				if err := m.remove(k.db, k.key); err != nil {
					return err
				}
			}
		}
		return nil
	case "RENAME", "RENAMENX", "COPY":
		if len(args) == 2 {
			return m.copy(args[0], args[1], name != "COPY")
		}
	case "MSETEX":
		return m.setAll(args)
	}
	if isOfOtherType(name) {
		return m.skip(format.Safe(name), bytes.Join(args[:min(len(args), 1)], nil))
	}
	return m.fail(0, format.Safe(name)+" is an unknown command that may change a string: save a dump of the server, dump.rdb, and import that")
}

// isOfOtherType reports whether a command changes only lists, sets, hashes, sorted sets, streams or arrays. A command
// that stores its result may replace a string.
func isOfOtherType(name string) bool {
	if strings.HasSuffix(name, "STORE") || name == "" {
		return false
	}
	return strings.IndexByte("HXZ", name[0]) >= 0 || slices.Contains(strings.Fields(`
		LPUSH LPUSHX RPUSH RPUSHX LINSERT LSET LREM LTRIM LPOP RPOP RPOPLPUSH LMOVE LMPOP BLPOP BRPOP BRPOPLPUSH BLMOVE BLMPOP
		SADD SREM SPOP SMOVE GEOADD BZPOPMIN BZPOPMAX BZMPOP VADD VREM VSETATTR ARSET ARMSET ARDEL ARDELRANGE ARRING ARINSERT
		ARSEEK PUBLISH SPUBLISH FUNCTION SCRIPT`), name)
}

// copy gives a key the value of another one, which may be removed. A value of another type than string is passed over.
func (m *redisReader) copy(from, to []byte, remove bool) error {
	v, err := m.Get(from)
	switch {
	case err != nil:
		return err
	case v.Exists:
		err = m.Set(to, v)
	default:
		if err = m.skip(string(bytes.ToUpper(m.words[0])), from); err == nil {
			err = m.remove(m.db, string(to))
		}
	}
	if err == nil && remove && !bytes.Equal(from, to) {
		err = m.remove(m.db, string(from))
	}
	return err
}

// setAll carries out MSETEX, with a count, pairs, and options as of SET. Redis writes it only if it has set all.
func (m *redisReader) setAll(args [][]byte) error {
	n := 0
	if len(args) > 0 {
		n, _ = strconv.Atoi(string(args[0]))
	}
	if n < 1 || n > len(args)/2 || len(args) < 1+2*n {
		return m.fail(0, "MSETEX: wrong number of arguments")
	}
	options := slices.DeleteFunc(slices.Clone(args[1+2*n:]), func(b []byte) bool {
		return bytes.EqualFold(b, []byte("NX")) || bytes.EqualFold(b, []byte("XX"))
	})
	set, _ := redis.Find("SET")
	for pair := range slices.Chunk(args[1:1+2*n], 2) {
		m.words = slices.Concat([][]byte{[]byte("SET")}, pair, options)
		if err := m.run(set); err != nil {
			return err
		}
	}
	return nil
}

// run runs a command on the strings that the file has set so far.
func (m *redisReader) run(c redis.Command) error {
	call := redis.Call{Space: m, Words: m.words, Now: time.Now().UnixMilli(), Reply: &m.reply, MaxValue: MaxValueSize}
	m.reply.Buf = m.reply.Buf[:0]
	err := call.Run(c)
	if wrong, ok := err.(redis.Error); ok {
		return m.fail(0, c.Name+": "+strings.TrimPrefix(string(wrong), "ERR "))
	}
	// Redis writes these only if they have changed something. So the key is of another type.
	if err == nil && string(m.reply.Buf) == ":0\r\n" && (c.Name == "PERSIST" || strings.Contains(c.Name, "EXPIRE")) {
		return m.skip(c.Name, m.words[1])
	}
	return err
}

// Get implements redis.Space.
func (m *redisReader) Get(key []byte) (redis.Value, error) {
	v := m.known[redisKey{m.db, string(key)}]
	if !v.Exists && m.forgot {
		return v, m.forgotten()
	}
	return v, nil
}

// Set implements redis.Space.
func (m *redisReader) Set(key []byte, v redis.Value) error {
	var expires time.Time
	if v.Expires > 0 {
		const year9999 = 253402300799999
		if v.Expires > year9999 {
			return m.fail(0, "a key that expires after the year 9999")
		}
		expires = time.UnixMilli(v.Expires).UTC()
	}
	if m.knownSize += redisEntrySize + len(key) + len(v.Bytes); m.knownSize > knownLimit {
		clear(m.known)
		m.knownSize, m.forgot = 0, true
	} else {
		m.known[redisKey{m.db, string(key)}] = redis.Value{Exists: true, Bytes: bytes.Clone(v.Bytes), Expires: v.Expires}
	}
	return m.put(0, Record{Family: m.db, Key: key, Value: v.Bytes, Expires: expires})
}

// Delete implements redis.Space. It also deletes a key that the file has not set.
func (m *redisReader) Delete(key []byte) (existed bool, err error) {
	return true, m.remove(m.db, string(key))
}

// choose makes the records that follow those of a database of Redis.
func (m *redisReader) choose(n uint64) {
	if m.db = ""; n > 0 {
		m.db = "db" + strconv.FormatUint(n, 10)
	}
}

func (m *redisReader) remove(db, key string) error {
	delete(m.known, redisKey{db, key})
	return m.put(0, Record{Family: db, Key: []byte(key), Delete: true})
}

// forgotten refuses a command that needs a value from long ago.
func (m *redisReader) forgotten() error {
	return m.fail(0, fmt.Sprintf("%s needs a value from more than %d MiB earlier in the file: run BGREWRITEAOF to have Redis rewrite it",
		format.Safe(string(m.words[0])), knownLimit>>20))
}
