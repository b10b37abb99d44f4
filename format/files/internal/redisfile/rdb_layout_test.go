package redisfile_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

// A skipped value is consumed exactly, so the key after it is still read.
func TestSkippedLayouts(t *testing.T) {
	const (
		eight  = "12345678"
		id     = eight + eight
		redis  = "REDIS0012"
		valkey = "VALKEY080"

		pending   = "\x01" + id + eight + "\x01"
		consumers = "\x01\x01c" + eight + "\x01" + id
	)
	end := "\x00\x01a\x011\xff" + strings.Repeat("\x00", 8)

	for name, start := range map[string]string{
		"encoded strings":      redis + "\x01\x01k\x04" + "\x01x" + "\xc0\x01" + "\xc21234" + "\xc3\x04\x03\x02abc",
		"text scores":          redis + "\x03\x01k\x02" + "\x01x\x032.5" + "\x01y\xfd",
		"array":                redis + "\x1c\x01k\x03\x00" + "\x00\x01" + eight + "\x01\x02" + eight + "\x02\x00\x01x",
		"array with next":      redis + "\x1c\x01k\x01\x01\x05" + "\x00\x00\x01x",
		"stream":               redis + "\x0f\x01k\x01\x01x\x01y\x01\x02\x03" + "\x01\x01g\x01\x02" + pending + consumers,
		"hash of Redis":        redis + "\x16\x01k\x01\x00\x01f\x01v",
		"packed set with TTLs": redis + "\x22\x01k" + eight + "\x01x",
		"set with TTLs":        redis + "\x23\x01k" + eight + "\x02\x01\x01x\x00\x01y",
		"compressed bitmap":    redis + "\x21\x01k\x05\x01x",
		"protected key":        redis + "\xf1",
		"path hash":            valkey + "\x17\x01k\x01\x01p\x01\x01f\x01v",
		"hash of Valkey":       valkey + "\x16\x01k\x01\x01f\x01v" + eight,
	} {
		t.Run(name, func(t *testing.T) {
			filetest.CheckImport(t, files.ImportOptions{Format: files.RDB, SkipUnsupported: true}, start+end, "a=1")
		})
	}

	o := files.ImportOptions{Format: files.RDB}
	filetest.CheckImport(t, o, redis+"\x04\x0dkvsh:{a}:data\x01\x01f\x01v"+end, "a=1")
	filetest.CheckImport(t, o, redis+"\x1c\x0dkvsh:{a}:data\x01\x00\x00\x00\x01x"+end, "a=1")
	filetest.CheckImport(t, o, valkey+"\x1c\x01k\x00\x00"+end, "error: unknown type 28")
}
