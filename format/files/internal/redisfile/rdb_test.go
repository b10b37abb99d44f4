package redisfile_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/format/files/internal/redisfile"

	"kvsh/scripts/search"
)

// database 3

// Ensure that a dump is read for what it means.
func TestRDBStrings(t *testing.T) {
	got := filetest.Show(filetest.MustImport(t, files.RDB, filetest.RDBFile(11, filetest.RDBBody)))
	const want = "a=-1 b=-32768 c=2147483647 d=x@2026-11-21T08:00:00.123Z e=y@2026-11-21T08:00:00.000Z f=zzzzzzzzzz db3/g=h"
	if got != want {
		t.Errorf("import = %q\nwant %q", got, want)
	}
	if got := filetest.Show(filetest.MustImport(t, files.RESP, append(filetest.RDBFile(11, filetest.RDBBody), filetest.RESP("INCR a\nSELECT 3\nAPPEND g i")...))); !strings.HasSuffix(got, "db3/g=h a=0 db3/g=hi") {
		t.Errorf("import with commands after the dump = %q", got)
	}
	if got := filetest.Show(filetest.MustImport(t, files.RDB, append(filetest.RDBFile(11, filetest.RDBBody), strings.Repeat("0f", 20)...))); got != want {
		t.Errorf("import with the end mark of a stream = %q", got)
	}
	unsummed := append(fmt.Appendf(nil, "REDIS0011%s\xff", filetest.RDBBody), make([]byte, 8)...)
	if got := filetest.Show(filetest.MustImport(t, files.RDB, unsummed)); got != want {
		t.Errorf("import without a checksum = %q", got)
	}
	if got := filetest.Show(filetest.MustImport(t, files.RDB, []byte("REDIS0003\x00\x01a\x01b\xff"))); got != "a=b" {
		t.Errorf("import of version 3 = %q", got)
	}
}

// Ensure that a dump that was cut, or in which any bit is another, is refused.
func TestRDBDamage(t *testing.T) {
	file := filetest.RDBFile(11, filetest.RDBBody)
	search.Rounds(t, 1000, func(t *testing.T, r *rand.Rand) {
		i, bit := r.IntN(len(file)), r.IntN(8)
		if got, err := filetest.Imported(t, bytes.NewReader(file[:i]), files.ImportOptions{Format: files.RDB}); err == nil {
			t.Errorf("a dump cut after %d of %d bytes was accepted: %q", i, len(file), filetest.Show(got))
		}
		bad := bytes.Clone(file)
		bad[i] ^= 1 << bit
		if got, err := filetest.Imported(t, bytes.NewReader(bad), files.ImportOptions{Format: files.RDB}); err == nil {
			t.Errorf("a dump with bit %d of byte %d changed was accepted: %q", bit, i, filetest.Show(got))
		}
	})
}

// Ensure that bad dumps are refused with what is wrong.
func TestRDBErrors(t *testing.T) {
	for _, test := range []struct{ file, want string }{
		{"x", "data: expected REDIS"},
		{"REDIS0013", `data: byte 9: cut off inside the dump`},
		{"REDISabcd", `data: byte 9: invalid RDB version: "REDISabcd"`},
		{"REDIS0011\xff12345678", "data: byte 18: checksum mismatch"},
		{string(filetest.RDBFile(11, "\x08\x01a")), `data: byte 12: unknown type 8`},
		{string(filetest.RDBFile(11, "\xf6")), `data: byte 10: unknown type 246`},
		{string(filetest.RDBFile(11, "\x00\x00\x01b")), `data: byte 13: empty key`},
		{string(filetest.RDBFile(11, "\x00\x80\x00\x01\x00\x00")), `data: byte 15: a string of 65536 bytes, the limit is 65535`},
		{string(filetest.RDBFile(11, "\x00\x01a\x81\x00\x00\x00\x00\x02\x00\x00\x01")), `data: byte 21: key "a" has more than 33554432 bytes`},
		{string(filetest.RDBFile(11, "\x00\x01a\xc4")), `data: byte 13: byte 0xc4 where a length was expected`},
		{string(filetest.RDBFile(11, "\x00\x01a\xc3\x02\x0a\x00z")), `data: byte 17: bad compressed data`},
		{string(filetest.RDBFile(11, "\x0f\x01s")), `data: byte 12: stream of key "s": only strings, hashes, lists, sets and sorted sets`},
		{string(filetest.RDBFile(11, "\x10\x01h\x01x")), `data: byte 14: the value of key "h" is damaged`},
		{string(filetest.RDBFile(11, "")) + "x", `data: byte 18: not a Redis protocol command`},
	} {
		filetest.WantRefused(t, files.RDB, test.file, test.want)
	}
}

// Ensure that LZF data is taken for one text, or refused.
func TestLZF(t *testing.T) {
	for _, test := range []struct {
		data string
		n    int
		want string
		ok   bool
	}{
		{"", 0, "", true},
		{"\x02abc", 3, "abc", true},
		{"\x01ab\x20\x01", 5, "ababa", true},
		{"\x00a\xe0\x05\x00", 15, strings.Repeat("a", 15), true},
		{"\x02abc", 2, "", false},
		{"\x02abc", 4, "", false},
		{"\x02ab", 3, "", false},
		{"\x00a\x20\x01", 4, "", false},
		{"\x00a\x20", 4, "", false},
		{"\x00a\xe0", 9, "", false},
		{"\x00a\x20\x00", 3, "", false},
	} {
		got, ok := redisfile.AppendLZF([]byte("x"), []byte(test.data), test.n)
		if ok != test.ok || (ok && string(got) != "x"+test.want) {
			t.Errorf("appendLZF(%q, %d) = %q, %v, want %q, %v", test.data, test.n, got, ok, "x"+test.want, test.ok)
		}
	}
}

func TestEmptyKeyCanBeSkipped(t *testing.T) {
	for _, file := range []string{
		string(filetest.RDBFile(11, "\xfe\x00"+"\x00\x00\x01x"+"\x00\x01a\x011")),
		"*3\r\n$3\r\nSET\r\n$0\r\n\r\n$1\r\nx\r\n" + filetest.RESP("FLUSHALL\nSET a 1"),
	} {
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{})
		if got := filetest.Ways(err); got != "--skip-streams" {
			t.Errorf("import of %q suggests %q, want --skip-streams", file, got)
		}
		filetest.CheckImport(t, files.ImportOptions{SkipStreams: true}, file, "a=1")
		filetest.CheckImport(t, files.ImportOptions{SkipUnsupported: true}, file, "a=1")
	}
}
