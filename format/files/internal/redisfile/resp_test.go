package redisfile_test

import (
	"strings"
	"testing"
	"time"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/format/files/internal/redisfile"

	"kvsh/scripts/testenv"
)

// TestRESPCommands: commands come to what Redis would make of them.
func TestRESPCommands(t *testing.T) {
	for _, test := range []struct{ commands, want string }{
		{"set a 1", "a=1"},
		{"SET a 1 PXAT 1795248000123\nSET a 2 KEEPTTL", "a=2@2026-11-21T08:00:00.123Z"},
		{"SET a 1 EXAT 1795248000\nSET a 2", "a=2"},
		{"SET a 1\nSET a 2 NX\nSET b 3 NX GET\nSETNX a 4\nSETNX c 5\nSET a 6 XX\nSET d 7 XX", "a=6 b=3 c=5"},
		{"SET a 1\nPEXPIREAT a 1795248000123\nAPPEND a x", "a=1x@2026-11-21T08:00:00.123Z"},
		{"SET a 1\nEXPIRE a 10\nPERSIST a", "a=1"},
		{"MSET a 1 b 2\nDEL a c\nUNLINK d", "b=2"},
		{"INCR a\nINCRBY a 41\nDECR b\nDECRBY b 9", "a=42 b=-10"},
		{"SETRANGE a 2 x\nSETRANGE a 0 yz\nSETRANGE a 1 w", "a=ywx"},
		{"SELECT 1\nSET a 1\nSELECT 0\nSET a 0\nSELECT 12\nSET a 12", "a=0 db1/a=1 db12/a=12"},
		{"SET a 1\nSELECT 1\nSET a 1\nFLUSHDB\nSET b 2", "a=1 db1/b=2"},
		{"SET a 1\nSELECT 1\nSET a 1\nFLUSHALL ASYNC\nINCR b", "db1/b=1"},
		{"MULTI\nSET a 1\nEXEC", "a=1"},
		{"SET a 1 PXAT 1795248000123\nRENAME a b\nCOPY b c\nSET a 2", "a=2 b=1@2026-11-21T08:00:00.123Z c=1@2026-11-21T08:00:00.123Z"},
		{"SET a 1\nMSETEX 2 a 5 b 6 PXAT 1795248000123 NX\nMSETEX 1 a 7 KEEPTTL", "a=7@2026-11-21T08:00:00.123Z b=6@2026-11-21T08:00:00.123Z"},
		{"SET a 1\nSET a 2 IFEQ 1\nset b 3 ifne 1\nSET c 4 IFDEQ 0f\nSET d 5 IFDNE 0f", "a=2 b=3 c=4 d=5"},
		{"SET a 1 IFEQ IFNE PXAT 1795248000123\nSET a 2 KEEPTTL IFEQ 1\nSET IFEQ IFNE IFNE NX", "IFEQ=IFNE a=2@2026-11-21T08:00:00.123Z"},
		{"SET a GET\nSET a 2 IFEQ", "a=2"},
		{"SET a 1\nBLESS SET a NO-EVICT", "a=1"},
		{"GETSET a 1\nGETSET a 2\nSET b 1\nGETDEL b", "a=2"},
	} {
		if got := filetest.Show(filetest.LastRecords(filetest.MustImport(t, files.RESP, []byte(filetest.RESP(test.commands))))); got != test.want {
			t.Errorf("import of %q = %q, want %q", test.commands, got, test.want)
		}
	}
	got := filetest.MustImport(t, files.RESP, []byte("#TS:1000000000\r\n"+filetest.RESP("SETEX a 100 1")))
	if left := time.Until(got[0].Expires); len(got) != 1 || left <= 0 || left > 100*time.Second {
		t.Errorf("SETEX a 100 1 = %q, which expires in %v", filetest.Show(got), left)
	}
}

// TestRESPErrors: what is no file of commands, or cannot be carried out, is refused.
func TestRESPErrors(t *testing.T) {
	for _, test := range []struct{ file, want string }{
		{filetest.RESP("SET a"), "data: SET: wrong number of arguments"},
		{filetest.RESP("SET b 1\nSET a 1 EX"), "data: byte 27: SET: syntax error"},
		{filetest.RESP("SET a 1 EX x"), "data: SET: value is not an integer"},
		{filetest.RESP("SET a 1 EX 9223372036854775807"), "data: SET: invalid expire time"},
		{filetest.RESP("SET a 1 SOON 5"), "data: SET: syntax error"},
		{filetest.RESP("SET a 1 IFSOON 5"), "data: SET: syntax error"},
		{filetest.RESP("SADDEX s MEMBERS 1 a"), "data: SADDEX of key \"s\": only commands on strings can be replayed"},
		{filetest.RESP("EXPIRE k 5"), "data: EXPIRE of key \"k\": only strings"},
		{filetest.RESP("SET a x\nINCR a"), "data: byte 27: INCR: value is not an integer"},
		{filetest.RESP("SET a 9223372036854775807\nINCR a"), "data: byte 46: INCR: increment or decrement would overflow"},
		{filetest.RESP("SETRANGE a 99999999 x"), "data: SETRANGE: string exceeds"},
		{filetest.RESP("SELECT x"), "data: SELECT with"},
		{filetest.RESP("MULTI\nSET a 1"), "data: byte 42: cut off: MULTI without EXEC"},
		{filetest.RESP("HSET h f v"), "data: HSET of key \"h\": only commands on strings can be replayed"},
		{"SET a b\r\n", "data: not a Redis protocol command"},
		{"*0\r\n", "data: not a Redis protocol command"},
		{"*9999999\r\n", "data: not a Redis protocol command"},
		{"*1\r\n+OK\r\n", "data: byte 4: not a Redis protocol command"},
		{"*1\r\n$-1\r\n", "data: byte 4: not a Redis protocol command"},
		{"*1\r\n$1\r\nabc", "data: byte 8: not a Redis protocol command"},
		{"*3\r\n$3\r\nSET\r\n$0\r\n\r\n$0\r\n\r\n", "data: empty key"},
		{"*1\r\n", "data: byte 4: cut off inside a command"},
	} {
		filetest.WantRefused(t, files.RESP, test.file, test.want)
	}
	// Leaving these out would leave a wrong string.
	for _, command := range []string{"SUNIONSTORE a b", "SETBIT a 1 1", "SOMETHING a"} {
		if _, err := filetest.Imported(t, strings.NewReader(filetest.RESP("SET a 1\n"+command)), files.ImportOptions{Format: files.RESP, SkipUnsupported: true}); err == nil {
			t.Errorf("%s was left out", command)
		}
	}
}

// TestRESPMemory: a value of long ago is not guessed at.
func TestRESPMemory(t *testing.T) {
	testenv.Slow(t)
	file := filetest.RESP("SET old 1\nSET big "+strings.Repeat("x", redisfile.MaxCacheSize/2)) + filetest.RESP("SET other "+strings.Repeat("y", redisfile.MaxCacheSize/2))
	for _, command := range []string{"INCR old", "SET old 1 NX", "FLUSHALL"} {
		if _, err := filetest.Imported(t, strings.NewReader(file+filetest.RESP(command)), files.ImportOptions{Format: files.RESP}); err == nil || !strings.Contains(err.Error(), "BGREWRITEAOF") {
			t.Errorf("%s = %v, want an error of what is forgotten", command, err)
		}
	}
	filetest.MustImport(t, files.RESP, []byte(file+filetest.RESP("SET old 5\nINCR old\nDEL older")))
}

// Only the current values count towards the limit of the cache.
func TestRESPBusyKeys(t *testing.T) {
	key := strings.Repeat("k", 60_000)
	for _, commands := range []string{"INCR " + key, "SET " + key + " 1\nDEL " + key} {
		file := filetest.RESP("SET n 1") + strings.Repeat(filetest.RESP(commands), redisfile.MaxCacheSize/len(key)+1) + filetest.RESP("INCR n")
		records := filetest.MustImport(t, files.RESP, []byte(file))
		if got := filetest.Show(records[len(records)-1:]); got != "n=2" {
			t.Errorf("the last record after many of %.4s is %.20s, want n=2", commands, got)
		}
	}
}

func TestRESPAppendsAreBounded(t *testing.T) {
	filetest.MustImport(t, files.RESP, []byte(filetest.RESP("SET log "+strings.Repeat("x", 100_000))+strings.Repeat(filetest.RESP("SETNX log x"), 1000)))
	file := filetest.RESP("SET log "+strings.Repeat("x", 100_000)) + strings.Repeat(filetest.RESP("APPEND log x"), 1000)
	_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{})
	if err == nil || !strings.Contains(err.Error(), "too often") {
		t.Errorf("import = %v, want a refusal of the repeated changes", err)
	}
}
