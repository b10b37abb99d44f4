package view_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
)

// States before a damaged record can be read any number of times. Later states cannot.
func TestReadBeforeDamage(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a.kv")
	db := localtest.Open(t, dir, local.Options{})
	for i := range 5 {
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: fmt.Sprint(i)}})
	}
	db.Close()
	path := filepath.Join(dir, log.Dir, log.SegmentName(1))
	var third log.Position
	if _, err := log.Scan(log.SegmentsIn(vfs.OS, filepath.Join(dir, log.Dir)), []engine.Rev{1}, log.Position{}, nil, func(r *log.Record, at log.Position) error {
		if r.Rev == 4 {
			third = at
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	data[third.Offset+50] ^= 1
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	db = localtest.Open(t, dir, local.Options{ReadOnly: true})
	defer db.Close()
	get := func(at engine.Rev) (value string, err error) {
		err = db.ViewAt(t.Context(), at, func(tx engine.Tx) error {
			e, err := tx.Get("k")
			value = string(e.Value)
			return err
		})
		return value, err
	}
	for range 2 * view.MaxPasses {
		for at := engine.Rev(1); at <= 3; at++ {
			if got, err := get(at); err != nil || got != fmt.Sprint(at-1) {
				t.Fatalf("Get at revision %d = %q, %v, want %d", at, got, err, at-1)
			}
		}
		if got, err := get(engine.Newest); !errors.Is(err, engine.ErrDamaged) {
			t.Fatalf("Get = %q, %v, want ErrDamaged", got, err)
		}
	}
	if got, err := get(4); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("Get at the bad revision = %q, %v, want ErrDamaged", got, err)
	}
}

// If any record is damaged, a snapshot of the newest state returns an error.
func TestSnapshotOfDamage(t *testing.T) {
	c := fixture.NewSample(t)
	dir := filepath.Join(fixture.Dir(t), "db")
	for name := range c.Img {
		if (!strings.HasPrefix(name, log.HistoryDir+"/0") && !strings.HasPrefix(name, log.Dir+"/0")) || len(c.Img[name]) < 60 {
			continue
		}
		c.Img.Flipped(name, 8*50).Write(t, dir)
		db := localtest.Open(t, dir, localtest.WithSizes(local.Options{MustExist: true, Now: c.Clock.Now}, fixture.SmallSizes))
		target := filepath.Join(t.TempDir(), "s.kvs")
		if _, err := db.Snapshot(t.Context(), target); !errors.Is(err, engine.ErrDamaged) {
			t.Errorf("%s: Snapshot = %v, want ErrDamaged", name, err)
		}
		if _, err := os.Stat(target); err == nil {
			t.Errorf("%s: a snapshot was left", name)
		}
		db.Close()
	}
}
