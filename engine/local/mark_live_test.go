package local

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
)

// A DB that has mapped MARK sees every commit of others. If MARK is truncated or overwritten, the
// process continues and can still read.
func TestLiveMark(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("MARK is mapped only on Linux")
	}
	dir := filepath.Join(t.TempDir(), "t.kv")
	db, other := openTest(t, dir, Options{}), openTest(t, dir, Options{})
	write := func(value string) {
		t.Helper()
		fixture.Update(t, other, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte(value)) })
	}
	read := func() (value string) {
		t.Helper()
		err := db.View(t.Context(), func(tx engine.Tx) error {
			e, err := tx.Get("k")
			value = string(e.Value)
			return err
		})
		if err != nil {
			t.Fatalf("Get = %v", err)
		}
		return value
	}
	want := func(value string) {
		t.Helper()
		if got := read(); got != value {
			t.Fatalf("Get = %q, want %q", got, value)
		}
	}
	write("0")
	for range 3 {
		want("0")
	}
	if _, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err != nil {
		t.Skip("this system does not tell when it started, so no MARK is exact")
	}
	if !db.mappedMark.Equals(db.lastFingerprint) {
		t.Fatal("MARK is not mapped after three looks")
	}
	for i := range 20 {
		value := string(bytes.Repeat([]byte{'a' + byte(i)}, i))
		write(value)
		want(value)
		if !db.mappedMark.Equals(db.lastFingerprint) {
			t.Errorf("the mapping is not what was read of MARK")
		}
	}

	path := filepath.Join(dir, log.MarkFile)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, bad := range [][]byte{nil, good[:50], bytes.Repeat([]byte{0}, log.MarkSize), append(bytes.Clone(good), 0)} {
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		if len(bad) == 0 && db.mappedMark.Equals(string(good)) {
			t.Error("the mapping of a MARK of no bytes is what it was")
		}
		want(read())
		if err := os.WriteFile(path, good, 0o600); err != nil {
			t.Fatal(err)
		}
		want(string(bytes.Repeat([]byte{'a' + 19}, 19)))
	}
	write("last")
	want("last")
}
