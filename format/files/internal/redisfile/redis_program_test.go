package redisfile_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"

	"kvsh/scripts/testenv"
)

// A redisServer is a server of the test's own.
type redisServer struct {
	t           *testing.T
	dir, socket string
	process     *exec.Cmd
}

// needRedis skips a test without a server that writes append-only files of
// several parts.
func needRedis(t *testing.T, shows string) {
	t.Helper()
	testenv.NeedServer(t, "redis-server")
	testenv.NeedPrograms(t, shows, "redis-server", "redis-cli")
	version := filetest.Run(t, nil, "redis-server", "--version") // Redis server v=7.0.15 sha=…
	_, after, _ := bytes.Cut(version, []byte("v="))
	major, _, _ := strings.Cut(string(after), ".")
	if n, err := strconv.Atoi(major); err != nil || n < 7 {
		t.Skipf("SKIP redis-server before 7 (%s): not shown that %s", bytes.TrimSpace(version), shows)
	}
}

// newRedis starts a server with more settings, on a directory that may hold
// files already.
func newRedis(t *testing.T, dir string, settings ...string) *redisServer {
	t.Helper()
	return newServer(t, "redis-server", dir, settings...)
}

// newServer starts a server of a program.
func newServer(t *testing.T, program, dir string, settings ...string) *redisServer {
	t.Helper()
	s := &redisServer{t: t, dir: dir, socket: filepath.Join(testenv.SocketDir(t), "s")}
	args := append([]string{
		"--port", "0", "--unixsocket", s.socket, "--dir", dir, "--save", "", "--daemonize", "no",
		"--loglevel", "notice",
	}, settings...)
	s.process = exec.Command(program, args...)
	out, err := s.process.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := s.process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.stop)
	// Its log tells when it listens, so that no test waits for a time.
	var log bytes.Buffer
	line := make([]byte, 4096)
	for !strings.Contains(log.String(), "eady to accept connections") {
		n, err := out.Read(line)
		log.Write(line[:n])
		if err != nil {
			t.Fatalf("%s %q did not start: %v\n%s", program, args, err, log.String())
		}
	}
	go func() { _, _ = log.ReadFrom(out) }()
	return s
}

// stop ends the server, once.
func (s *redisServer) stop() {
	if s.process == nil {
		return
	}
	_ = s.process.Process.Kill()
	_ = s.process.Wait()
	s.process = nil
}

// cli runs a command and returns the answer.
func (s *redisServer) cli(args ...string) string {
	s.t.Helper()
	return string(filetest.Run(s.t, nil, "redis-cli", append([]string{"-s", s.socket}, args...)...))
}

// pipe sends commands and checks that all went well.
func (s *redisServer) pipe(commands []byte) {
	s.t.Helper()
	if out := filetest.Run(s.t, commands, "redis-cli", "-s", s.socket, "--pipe"); !bytes.Contains(out, []byte("errors: 0,")) {
		s.t.Fatalf("redis-cli --pipe: %s, want errors: 0", out)
	}
}

// appendOnlyFile is the whole of the server's append-only files, in order.
func (s *redisServer) appendOnlyFile() []byte {
	s.t.Helper()
	var all []byte
	for _, pattern := range []string{"*.base.*", "*.incr.*"} {
		names, err := filepath.Glob(filepath.Join(s.dir, "appendonlydir", pattern))
		if err != nil {
			s.t.Fatal(err)
		}
		slices.Sort(names)
		for _, name := range names {
			b, err := os.ReadFile(name)
			if err != nil {
				s.t.Fatal(err)
			}
			all = append(all, b...)
		}
	}
	return all
}

// Wherever an append-only file is cut, the suggested command keeps as much as redis-check-aof does.
func TestCutAppendOnlyFile(t *testing.T) {
	testenv.NeedPrograms(t, "a cut file is shortened as Redis shortens it", "redis-check-aof")
	s := newRedis(t, t.TempDir(), "--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", "yes")
	preambleSize := len(s.appendOnlyFile())
	s.pipe([]byte(filetest.RESP("SET a 1\nMULTI\nSET b 2\nSET c 3\nEXEC\nSET d 4")))
	whole := s.appendOnlyFile()

	path := filepath.Join(t.TempDir(), "cut.aof")
	for size := preambleSize; size <= len(whole); size++ {
		if err := os.WriteFile(path, whole[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		filetest.Run(t, []byte("y\n"), "redis-check-aof", "--fix", path)
		fixed, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		want := ""
		if len(fixed) < size {
			want = fmt.Sprintf("head -c %d < %%s", len(fixed))
		}

		_, err = filetest.Imported(t, bytes.NewReader(whole[:size]), files.ImportOptions{})
		if got := filetest.Ways(err); got != want {
			t.Errorf("import of %d bytes = %v with %q, want %q", size, err, got, want)
		}
		filetest.MustImport(t, files.RESP, fixed)
	}
}

// redisRecords are records with every encoding of strings, and expiries.
func redisRecords(rnd *rand.Rand) []files.Record {
	records := filetest.DistinctRecords(rnd, 300, 100)
	for i, n := range []int64{0, -1, 127, -128, 128, 32767, -32769, 1 << 31, -1 << 31, 1<<31 - 1, 1 << 40} {
		text := []byte(strconv.FormatInt(n, 10))
		records = append(records, files.Record{Key: []byte(fmt.Sprint("number ", i)), Value: text}, files.Record{Key: text, Value: []byte("n")})
	}
	for i, size := range []int{0, 1, 63, 64, 16383, 16384, 1 << 20} {
		records = append(records,
			files.Record{Key: []byte(fmt.Sprint("same ", i)), Value: bytes.Repeat([]byte("x"), size)},
			files.Record{Key: []byte(fmt.Sprint("text ", i)), Value: bytes.Repeat([]byte("some words, "), size/12)})
	}
	for i := range records {
		if rnd.IntN(3) == 0 {
			records[i].Expires = time.UnixMilli(4e12 + rnd.Int64N(1e12)).UTC()
		}
	}
	records = filetest.LastRecords(records)
	return records
}

// Ensure that Redis takes an export, and that what it writes in an append-only
// file or a dump comes back.
func TestRedisRoundTrip(t *testing.T) {
	needRedis(t, "Redis takes an export and gives it back")
	rnd := rand.New(rand.NewPCG(1, 0))
	want := redisRecords(rnd)
	file := filetest.Exported(t, files.RESP, want)
	if d := filetest.Differ(filetest.MustImport(t, files.RESP, file), want); d != "" {
		t.Fatalf("own file: %s", d)
	}
	for _, preamble := range []string{"no", "yes"} {
		s := newRedis(t, t.TempDir(), "--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", preamble,
			"--aof-timestamp-enabled", "yes")
		s.pipe(file)
		if d := filetest.Differ(filetest.LastRecords(filetest.MustImport(t, files.RESP, s.appendOnlyFile())), want); d != "" {
			t.Errorf("AOF: %s", d)
		}
		s.cli("SAVE")
		dump, err := os.ReadFile(filepath.Join(s.dir, "dump.rdb"))
		if err != nil {
			t.Fatal(err)
		}
		if d := filetest.Differ(filetest.LastRecords(filetest.MustImport(t, files.RDB, dump)), want); d != "" {
			t.Errorf("RDB: %s", d)
		}
		s.stop()
		// A server that starts on a base writes what follows into increments.
		s = newRedis(t, s.dir, "--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", preamble)
		s.cli("APPEND", "number 2", "0")
		s.cli("INCR", "number 2")
		s.cli("SETRANGE", "gap", "3", "x")
		s.cli("-n", "2", "SET", "other", "1", "EX", "1000000000")
		s.cli("-n", "2", "INCRBY", "other", "41")
		s.cli("-n", "2", "MSET", "a", "1", "b", "2", "c", "3")
		s.cli("-n", "2", "DEL", "a")
		s.cli("-n", "2", "SET", "b", "new", "XX", "GET")
		s.cli("-n", "2", "SET", "d", "new", "NX")
		s.cli("-n", "2", "GETEX", "d", "EXAT", "4000000000")
		s.cli("-n", "2", "SET", "d", "newer", "KEEPTTL")
		s.cli("-n", "2", "GETDEL", "c")
		s.cli("-n", "3", "SET", "gone", "1")
		s.cli("-n", "3", "FLUSHDB")
		got := filetest.LastRecords(filetest.MustImport(t, files.RESP, s.appendOnlyFile()))
		s.checkAgainst(got)
		if n := len(got) - len(want); n != 4 {
			t.Errorf("%d more records, want 4 (gap, other, b, d)", n)
		}
		s.stop()
	}
}

// checkAgainst compares records with a dump of the server.
func (s *redisServer) checkAgainst(got []files.Record) {
	s.t.Helper()
	s.cli("SAVE")
	dump, err := os.ReadFile(filepath.Join(s.dir, "dump.rdb"))
	if err != nil {
		s.t.Fatal(err)
	}
	if d := filetest.Differ(got, filetest.LastRecords(filetest.MustImport(s.t, files.RDB, dump))); d != "" {
		s.t.Errorf("AOF against RDB: %s", d)
	}
}

// Ensure that random commands come to what Redis makes of them.
func TestRedisCommands(t *testing.T) {
	needRedis(t, "commands mean what Redis makes of them")
	rnd := rand.New(rand.NewPCG(1, 0))
	var commands []byte
	for range 3000 {
		words := randomCommand(rnd)
		commands = append(commands, fmt.Sprintf("*%d\r\n", len(words))...)
		for _, w := range words {
			commands = fmt.Appendf(commands, "$%d\r\n%s\r\n", len(w), w)
		}
	}
	s := newRedis(t, t.TempDir(), "--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", "no")
	// Some are errors, such as INCR of a text; what counts is the file.
	filetest.Run(t, commands, "sh", "-c", `redis-cli -s "$1" --pipe >/dev/null 2>&1; :`, "sh", s.socket)
	s.checkAgainst(filetest.LastRecords(filetest.MustImport(t, files.RESP, s.appendOnlyFile())))
}

// randomCommand is a command on one of few keys.
func randomCommand(rnd *rand.Rand) []string {
	key := fmt.Sprint("k", rnd.IntN(12))
	other := fmt.Sprint("k", rnd.IntN(12))
	number := strconv.Itoa(rnd.IntN(50))
	seconds := strconv.Itoa(1e8 + rnd.IntN(1e8))
	at := strconv.Itoa(4e9 + rnd.IntN(1e9))
	list := [][]string{
		{"SET", key, number},
		{"set", key, "text", "KEEPTTL"},
		{"SET", key, number, "NX"},
		{"SET", key, number, "XX", "GET"},
		{"SET", key, number, "EX", seconds},
		{"SET", key, number, "PX", seconds + "000", "NX"},
		{"SET", key, number, "EXAT", at},
		{"SET", key, number, "PXAT", at + "123"},
		{"SETEX", key, seconds, number},
		{"PSETEX", key, seconds + "001", number},
		{"SETNX", key, number},
		{"GETSET", key, number},
		{"MSET", key, number, other, number},
		{"DEL", key, other},
		{"UNLINK", key},
		{"GETDEL", key},
		{"EXPIRE", key, seconds},
		{"PEXPIRE", key, seconds, "NX"},
		{"EXPIREAT", key, at, "XX", "GT"},
		{"EXPIREAT", key, at, "LT"},
		{"EXPIREAT", key, at},
		{"PEXPIREAT", key, at + "999"},
		{"EXPIREAT", key, "1"},
		{"PERSIST", key},
		{"APPEND", key, number},
		{"INCR", key},
		{"DECR", key},
		{"INCRBY", key, number},
		{"DECRBY", key, number},
		{"SETRANGE", key, number, "x"},
		{"SELECT", strconv.Itoa(rnd.IntN(3))},
	}
	if rnd.IntN(200) == 0 {
		return [][]string{{"FLUSHDB"}, {"FLUSHALL"}}[rnd.IntN(2)]
	}
	return list[rnd.IntN(len(list))]
}

// Streams, and commands on other types than strings, are refused. When asked to, the import leaves out and counts streams
// or all other types, in every encoding, and keeps the keys beside them.
func TestRedisOtherTypes(t *testing.T) {
	needRedis(t, "other types of Redis are passed over")
	for _, small := range []string{"0", "128"} {
		s := newRedis(t, t.TempDir(), "--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", "no",
			"--hash-max-listpack-entries", small, "--zset-max-listpack-entries", small, "--set-max-intset-entries", small,
			"--list-max-listpack-size", "2")
		s.cli("SET", "before", "1")
		s.cli("HSET", "h", "f", "v", "g", strings.Repeat("long", 100))
		s.cli("EXPIRE", "h", "100000")
		s.cli("RPUSH", "l", "a", "b", "c", strings.Repeat("x", 10000), "12")
		s.cli("SADD", "s", "1", "2", "300000")
		s.cli("SADD", "s2", "a", "b")
		s.cli("ZADD", "z", "1", "a", "2.5", "b", "-inf", "c")
		s.cli("XADD", "x", "1-1", "f", "v")
		s.cli("XADD", "x", "2-1", "f", "v")
		s.cli("XGROUP", "CREATE", "x", "g", "0")
		s.cli("XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "STREAMS", "x", ">")
		s.cli("SET", "zz after", "2", "EX", "1000000")
		s.cli("SAVE")
		dump, err := os.ReadFile(filepath.Join(s.dir, "dump.rdb"))
		if err != nil {
			t.Fatal(err)
		}
		records, said := filetest.ImportSaying(t, string(dump), files.ImportOptions{SkipStreams: true})
		if len(records) != 7 || !strings.Contains(said, "left out: stream (1)") {
			t.Errorf("import without streams = %d records with %q, want 7", len(records), said)
		}
		for f, file := range map[files.Format][]byte{files.RDB: dump, files.RESP: s.appendOnlyFile()} {
			_, err := filetest.Imported(t, bytes.NewReader(file), files.ImportOptions{Format: f})
			if want := map[files.Format]string{files.RDB: "--skip-streams", files.RESP: "--skip-unsupported"}[f]; filetest.Ways(err) != want {
				t.Errorf("%s: import = %v with %s, want an error with %s", f, err, filetest.Ways(err), want)
			}
			m, err := files.NewImporter(bytes.NewReader(file), files.ImportOptions{Format: f, SkipUnsupported: true})
			if err != nil {
				t.Fatal(err)
			}
			var got []files.Record
			for r, err := range m.Records() {
				if err != nil {
					t.Fatalf("%s: import that skips = %v", f, err)
				}
				got = append(got, files.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)})
			}
			filetest.SortRecords(got)
			if text := filetest.Show(got); text != "before=1 zz after=2" {
				t.Errorf("%s: import that skips = %q", f, text)
			}
			if text, want := fmt.Sprint(m.Skipped), "map[hash:1 list:1 set:2 stream:1 zset:1]"; f == files.RDB && text != want {
				t.Errorf("skipped %s, want %s", text, want)
			}
		}
		s.stop()
	}
}

// The keys in which kvsh keeps a database on the same server are left out without any option.
func TestRedisDumpWithOwnDatabase(t *testing.T) {
	needRedis(t, "kvsh's own keys are left out")
	s := newRedis(t, t.TempDir())
	s.cli("HSET", "kvsh:{app}:data", "k", "old value")
	s.cli("XADD", "kvsh:{app}:log", "1-1", "k", "older value")
	s.cli("HSET", "kvsh:{app}:mine", "f", "v")
	s.cli("SAVE")
	dump, err := os.ReadFile(filepath.Join(s.dir, "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	records, said := filetest.ImportSaying(t, string(dump), files.ImportOptions{})
	if got := filetest.Show(records); !strings.HasPrefix(got, "kvsh:{app}:mine=") || len(records) != 1 || !strings.Contains(said, "kvsh:{app}:log") {
		t.Errorf("import = %s with %q, want one record and the names of the others", got, said)
	}
}

// Ensure that files of the newest servers are read, with types that older ones do not have. REDIS8 and VALKEY9 name the
// programs.
func TestNewServers(t *testing.T) {
	for _, name := range []string{"REDIS8", "VALKEY9"} {
		t.Run(name, func(t *testing.T) {
			testenv.Slow(t)
			program := os.Getenv(name)
			if program == "" {
				t.Skipf("SKIP %s names no server: not shown that its files are read", name)
			}
			testenv.NeedPrograms(t, "files of "+program+" are read", "redis-cli")
			s := newServer(t, program, t.TempDir(), "--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", "no")
			for _, line := range []string{
				"SET a 1", "SET b 2 EX 100000", "MSETEX 2 a 5 c 6 EX 100000", "COPY a d", "RENAME b e", "SET n 5",
				"HSET h f 1 g 2", "HEXPIRE h 100000 FIELDS 1 f", "XADD x * f v", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >",
				"RPUSH l 1 2", "ZADD z 1 m", "SADD s 1 m", "GEOADD p 1 2 m",
				"INCREX n EX 1000", "ARSET r 0 12", "ARSET r 7 1.5", "ARSET r 9 text", "VADD v VALUES 2 1 2 m", // of Redis alone
			} {
				s.cli(strings.Fields(line)...)
			}
			s.cli("SAVE")
			dump, err := os.ReadFile(filepath.Join(s.dir, "dump.rdb"))
			if err != nil {
				t.Fatal(err)
			}
			commands, err := files.RedisFiles(filepath.Join(s.dir, "appendonlydir"))
			if err != nil {
				t.Fatal(err)
			}
			defer commands.Close()
			read := func(r io.Reader) []files.Record {
				records, err := filetest.Imported(t, r, files.ImportOptions{SkipUnsupported: true})
				if err != nil {
					t.Fatal(err)
				}
				return filetest.LastRecords(records)
			}
			want := read(bytes.NewReader(dump))
			if d := filetest.Differ(read(commands), want); d != "" || len(want) != 5 {
				t.Errorf("append-only files against the dump of %d strings, want 5: %s", len(want), d)
			}
		})
	}
}
