package redisfile_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/format/files/internal/redisfile"
)

// itemsOf returns the strings and numbers of a JSON array or object in their order, with the names among them.
func itemsOf(t *testing.T, value []byte) (items []string) {
	t.Helper()
	if !json.Valid(value) {
		t.Fatalf("%.200q is not JSON", value)
	}
	d := json.NewDecoder(bytes.NewReader(value))
	for token, err := d.Token(); err == nil; token, err = d.Token() {
		if _, isBracket := token.(json.Delim); !isBracket {
			items = append(items, fmt.Sprint(token))
		}
	}
	return items
}

// checkCollections compares the import of a dump with what the server returns for each key.
func (s *redisServer) checkCollections(dump []byte) {
	s.t.Helper()
	records := filetest.MustImport(s.t, files.RDB, dump)
	if want := strings.TrimSpace(s.cli("DBSIZE")); strconv.Itoa(len(records)) != want {
		s.t.Errorf("%d records, want %s", len(records), want)
	}
	sortedPairs := func(items []string) []string {
		return slices.Concat(slices.SortedFunc(slices.Chunk(items, 2), slices.Compare)...)
	}
	for _, r := range records {
		key, got := string(r.Key), itemsOf(s.t, r.Value)
		ask := func(args ...string) []string { return strings.Split(strings.TrimSuffix(s.cli(args...), "\n"), "\n") }
		var want []string
		switch ask("TYPE", key)[0] {
		case "list":
			want = ask("LRANGE", key, "0", "-1")
		case "set":
			want = slices.Sorted(slices.Values(ask("SMEMBERS", key)))
		case "hash":
			got, want = sortedPairs(got), sortedPairs(ask("HGETALL", key))
		case "zset":
			want = ask("ZRANGE", key, "0", "-1", "WITHSCORES")
			for i := 1; i < len(want); i += 2 {
				if score, _ := strconv.ParseFloat(want[i], 64); !strings.HasSuffix(want[i], "inf") {
					want[i] = fmt.Sprint(score)
				}
			}
		}
		if !slices.Equal(got, want) {
			s.t.Errorf("%s = %.40q, want %.40q", key, got, want)
		}
		if want := ask("PEXPIRETIME", key)[0]; want != "-1" && want != fmt.Sprint(r.Expires.UnixMilli()) {
			s.t.Errorf("%s expires at %v, want %s", key, r.Expires, want)
		}
		s.t.Log(key, ask("OBJECT", "ENCODING", key)[0], len(want))
	}
}

// Hashes, lists, sets and sorted sets have the contents that the server returns, in their small and large encodings.
func TestRedisCollections(t *testing.T) {
	needRedis(t, "collections are read as Redis returns them")
	items := strings.Fields(`0 127 128 -1 4095 -4096 4096 -32769 8388608 -2147483649 9223372036854775807 007 é "q\ <a>`)
	integers := items[:11]
	long := []string{strings.Repeat("a", 63), strings.Repeat("b", 64), strings.Repeat("c", 4096), strings.Repeat("d", 16378), ""}
	for _, program := range []string{"redis-server", os.Getenv("REDIS8"), os.Getenv("VALKEY9")} {
		if program == "" {
			continue
		}
		for _, small := range []string{"0", "128"} {
			s := newServer(t, program, t.TempDir(), "--enable-debug-command", "yes", "--list-max-listpack-size", "4",
				"--hash-max-listpack-entries", small, "--zset-max-listpack-entries", small, "--set-max-intset-entries", small,
				"--hash-max-listpack-value", "20000", "--list-compress-depth", "1")
			s.cli("CONFIG", "SET", "set-max-listpack-entries", small) // since Redis 7.2
			s.cli(slices.Concat([]string{"HSET", "hash"}, items, long)...)
			s.cli("EXPIRE", "hash", "100000")
			s.cli("HSET", "hash with TTLs", "a", "1", "b", "2", "c", "3")
			s.cli("HEXPIRE", "hash with TTLs", "100000", "FIELDS", "1", "b") // since Redis 7.4
			s.cli("RPUSH", "short list", "a", "1")
			s.cli(slices.Concat([]string{"RPUSH", "list"}, long, items)...)
			s.cli("DEBUG", "QUICKLIST-PACKED-THRESHOLD", "100")
			s.cli("RPUSH", "list with a plain node", "a", long[2], "b")
			s.cli(append([]string{"SADD", "set"}, items...)...)
			for _, n := range []int{3, 8, 11} {
				s.cli(append([]string{"SADD", fmt.Sprint("integers ", n)}, integers[:n]...)...)
			}
			s.cli("ZADD", "zset", "2.5", "b", "1", "z", "1", "a", "-inf", "low", "inf", "high", "1e300", "7", "0.1", "é")
			s.cli("SAVE")
			dump, err := os.ReadFile(filepath.Join(s.dir, "dump.rdb"))
			if err != nil {
				t.Fatal(err)
			}
			s.checkCollections(dump)
			s.stop()
		}
	}
}

// rdbString encodes a string of less than 16 KiB.
func rdbString(text string) string {
	return string([]byte{0x40 | byte(len(text)>>8), byte(len(text))}) + text
}

// ziplist encodes items, each of which is given with its encoding byte.
func ziplist(items ...string) string {
	var body []byte
	previous := 0
	for _, item := range items {
		start := len(body)
		if previous < 0xfe {
			body = append(body, byte(previous))
		} else {
			body = append(body, 0xfe, byte(previous), byte(previous>>8), 0, 0)
		}
		body = append(body, item...)
		previous = len(body) - start
	}
	size, tail := 10+len(body)+1, 10+len(body)-previous
	header := []byte{byte(size), byte(size >> 8), 0, 0, byte(tail), byte(tail >> 8), 0, 0, byte(len(items)), 0}
	return rdbString(string(header) + string(body) + "\xff")
}

// The encodings that Redis 6 and earlier wrote have the contents that a newer server reads from them.
func TestOldRedisCollections(t *testing.T) {
	needRedis(t, "old dumps are read as Redis reads them")
	items := ziplist("\x01a", rdbString(strings.Repeat("b", 300)), "\x80\x00\x00\x00\x01c", "\xf1", "\xfd", "\xfe\x80", "\xc0\x00\x80",
		"\xf0\x01\x00\x80", "\xd0\x02\x00\x00\x80", "\xe0\x03\x00\x00\x00\x00\x00\x00\x80")
	dump := filetest.RDBFile(9, "\x01\x01a\x02\x01x\x01y"+"\x03\x01b\x02\x01x\x032.5\x01y\xff"+"\x0a\x01c"+items+
		"\x0c\x01d"+ziplist("\x01x", "\xf2", "\x01y", "\x031.5")+"\x0d\x01e"+items+"\x0e\x01f\x02"+items+items)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), dump, 0o600); err != nil {
		t.Fatal(err)
	}
	newRedis(t, dir).checkCollections(dump)
}

func TestCollectionsAsJSON(t *testing.T) {
	const past, future = "\x01\x00\x00\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x00\x10\x00\x00"
	for _, test := range []struct{ body, want, said string }{
		{"\x04\x01h\x02\x01b\x012\x01a\x01\xff", `h={"a":{"base64":"/w=="},"b":"2"}`, `binary elements as {"base64":…}`},
		{"\x04\x01h\x01\x01\xff\x011", `h=[[{"base64":"/w=="},"1"]]`, "binary elements"},
		{"\x18\x01h" + past + "\x02\x01\x01a\x011\x00\x01b\x012", `h={"b":"2"}`, "as JSON"},
		{"\x18\x01h" + past + "\x01\x01\x01a\x011", "", ""},
		{"\x18\x01h" + future + "\x01\x01\x01a\x011", `h={"a":"1"}`, "left out: TTLs of hash fields (1) (doubtful)"},
		{"\x22\x01s" + past + "\x11......\x81a\x02\x01\x01\x81b\x02\x00\x01\xff", `s=["b"]`, "as JSON"},
		{"\x23\x01s" + past + "\x02\x01\x01a\x00\x01b", `s=["b"]`, "as JSON"},
		{"\x23\x01s" + future + "\x02\x01\x01b\x00\x01a", `s=["a","b"]`, "left out: TTLs of set members (1) (doubtful)"},
	} {
		records, said := filetest.ImportSaying(t, string(filetest.RDBFile(12, test.body)), files.ImportOptions{Format: files.RDB})
		if got := filetest.Show(records); got != test.want || !strings.Contains(said, test.said) {
			t.Errorf("import of %q = %s with %q, want %s with %q", test.body, got, said, test.want, test.said)
		}
	}
}

// A packed string that is cut anywhere is refused.
func TestCutPacks(t *testing.T) {
	for packed, unpack := range map[string]func([]byte) ([][]byte, bool){
		"......\x81a\x02\xf1\x01\x02\x03\xe0\x01b\x03\xff": redisfile.UnpackListpack,
		ziplist("\x01a", "\xc0\x01\x02")[2:]:               redisfile.UnpackZiplist,
		"\x02\x00\x00\x00\x02\x00\x00\x00\x01\x00\x02\x00": redisfile.UnpackIntset,
	} {
		for n := range len(packed) + 1 {
			if _, ok := unpack([]byte(packed[:n])); ok != (n == len(packed)) {
				t.Errorf("unpack(%q) = %v, want %v", packed[:n], ok, !ok)
			}
		}
	}
}
