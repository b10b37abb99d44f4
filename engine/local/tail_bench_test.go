package local

import (
	"fmt"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/table"
)

// These benchmarks measure package view. It is read through a DB, as users read it.

// A command that gets one key reads the whole tail of the log.
func BenchmarkTailStream(b *testing.B) {
	ctx := b.Context()
	dir := filepath.Join(b.TempDir(), "t.kv")
	o := Options{sizes: defaultSizes}
	o.sizes.flush = 1 << 40
	db, err := Open(dir, o)
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	value := make([]byte, 100)
	for range 20 {
		open, err := db.Begin(ctx)
		if err != nil {
			b.Fatal(err)
		}
		if err := open.Set("x", value); err != nil {
			b.Fatal(err)
		}
		open.Rollback()
	}
	for i := 0; i < 25000; i += 500 {
		done := make(chan error, 500)
		for j := range 500 {
			go func() {
				err := engine.Set(ctx, db, fmt.Sprintf("key%012d", i+j), value)
				done <- err
			}()
		}
		for range 500 {
			if err := <-done; err != nil {
				b.Fatal(err)
			}
		}
	}
	b.SetBytes(db.writer.tailSize)
	for b.Loop() {
		base, _, err := db.reload()
		if err != nil {
			b.Fatal(err)
		}
		if _, ok, err := base.Get([]byte("\x00nokey"), table.Newest); ok || err != nil {
			b.Fatal(ok, err)
		}
		base.Release()
	}
}
