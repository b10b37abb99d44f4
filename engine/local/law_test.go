package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/scripts/search"
)

// A law is a sentence that must always hold. The tests in law_*_test.go try to break laws: they try
// to make the engine lose data, read wrong data, or acknowledge what it has not done. This file has
// what they share: a model that has every state, and images of directories.
//
// Package search decides which seeds the random tests use, and how long they run.

// lawSizes are so low that a few kilobytes of data are enough for every kind of file.
var lawSizes = sizes{segment: 1 << 10, fold: 4 << 10, slice: 4 << 10, table: 2 << 10, load: 64 << 10, small: 512, keep: 2 << 10, send: 1 << 10}

// lawRand returns the random generator of a test.
func lawRand(t *testing.T) *rand.Rand {
	t.Helper()
	return search.Rand(t)
}

// lawDir returns a new directory. If possible, it is in memory, because these tests do not depend
// on the disk.
func lawDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp(lawRoot, "kvsh-law-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

var lawRoot = func() string {
	if dir, err := os.MkdirTemp("/dev/shm", "kvsh-law-"); err == nil && os.Remove(dir) == nil {
		return "/dev/shm"
	}
	return os.TempDir()
}()

// lawDisk returns what the system says about the directory in which lawDir creates others.
var lawDisk = sync.OnceValue(func() any {
	info, err := os.Stat(lawRoot)
	if err != nil {
		return nil
	}
	return info.Sys()
})

// A lawClock is a clock that only moves when a test moves it.
type lawClock struct{ ms int64 }

func (c *lawClock) now() time.Time { return time.UnixMilli(c.ms) }

func newLawClock() *lawClock { return &lawClock{ms: 1_770_000_000_000} }

// A cell is the value of a key.
type cell struct {
	value   string
	expires int64 // Unix milliseconds; 0: never
}

// A lawState has the value of every internal key at one revision, including those that have expired
// since it was written.
type lawState map[string]cell

// A lawModel has all states of a database and their stamps, by revision. The first state is empty.
type lawModel struct {
	states []lawState
	stamps []engine.Stamp
	writes []map[string]*cell // the writes of each revision; a nil cell is a delete
}

func newLawModel() *lawModel {
	return &lawModel{states: []lawState{{}}, stamps: []engine.Stamp{0}, writes: []map[string]*cell{nil}}
}

func (m *lawModel) rev() engine.Rev { return engine.Rev(len(m.states) - 1) }

func (m *lawModel) newest() lawState { return m.states[len(m.states)-1] }

// commit adds a state: the newest one with these writes. A nil cell is a delete.
func (m *lawModel) commit(writes map[string]*cell, stamp engine.Stamp) {
	m.states = append(m.states, merged(m.newest(), writes))
	m.stamps = append(m.stamps, stamp)
	m.writes = append(m.writes, writes)
}

// merged returns a state after some writes.
func merged(s lawState, writes map[string]*cell) lawState {
	s = maps.Clone(s)
	for ikey, c := range writes {
		if c == nil {
			delete(s, ikey)
		} else {
			s[ikey] = *c
		}
	}
	return s
}

// made is like commit, for a transaction that was committed just now.
func (m *lawModel) made(writes map[string]*cell, now time.Time) {
	m.commit(writes, m.stamps[m.rev()].Next(now))
}

// at returns what a reader must see of the state at a time in Unix milliseconds.
func (s lawState) at(nowMillis int64) lawState {
	out := make(lawState, len(s))
	for ikey, c := range s {
		if c.expires == 0 || c.expires > nowMillis {
			out[ikey] = c
		}
	}
	return out
}

// past returns what ViewAt(rev) must read.
func (m *lawModel) past(rev engine.Rev) lawState {
	return m.states[rev].at(m.stamps[rev].Time().UnixMilli())
}

func cellOf(e engine.Entry) cell {
	c := cell{value: string(e.Value)}
	if !e.Expires.IsZero() {
		c.expires = e.Expires.UnixMilli()
	}
	return c
}

// readAll reads all keys of all families.
func readAll(tx engine.Tx) (lawState, error) {
	families, err := tx.Families()
	if err != nil {
		return nil, err
	}
	all := make(lawState)
	for _, family := range append([]string{""}, families...) {
		last := ""
		for e, err := range tx.In(family).Scan(engine.Range{}) {
			if err != nil {
				return nil, err
			}
			if e.Key <= last {
				return nil, fmt.Errorf("key %q of %q after %q", e.Key, family, last)
			}
			last = e.Key
			all[string(table.AppendKey(nil, family, e.Key))] = cellOf(e)
		}
	}
	return all, nil
}

// dump reads all keys at a revision. It also returns that revision, in case it is Newest.
func dump(db *DB, at engine.Rev) (all lawState, rev engine.Rev, err error) {
	err = db.ViewAt(context.Background(), at, func(tx engine.Tx) error {
		rev = tx.Rev()
		all, err = readAll(tx)
		return err
	})
	return all, rev, err
}

// differ returns how two states differ, or "".
func differ(got, want lawState) string {
	for _, ikey := range slices.Sorted(maps.Keys(want)) {
		if c, ok := got[ikey]; !ok {
			return fmt.Sprintf("key %q is missing, want %.40q", ikey, want[ikey].value)
		} else if c != want[ikey] {
			return fmt.Sprintf("key %q = %.40q (expires %d), want %.40q (expires %d)", ikey, c.value, c.expires, want[ikey].value, want[ikey].expires)
		}
	}
	for _, ikey := range slices.Sorted(maps.Keys(got)) {
		if _, ok := want[ikey]; !ok {
			return fmt.Sprintf("key %q = %.40q, want none", ikey, got[ikey].value)
		}
	}
	return ""
}

// An image is the content of a directory: the bytes of each file, by its path with slashes. The
// name of a folder ends with a slash.
type image map[string][]byte

func readImage(t testing.TB, dir string) image {
	t.Helper()
	img := make(image)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(dir, path)
		name = filepath.ToSlash(name)
		if d.IsDir() {
			img[name+"/"] = nil
			return nil
		}
		img[name], err = os.ReadFile(path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	delete(img, "./")
	return img
}

// write makes dir equal to the image. It removes all other files.
func (img image) write(t testing.TB, dir string) {
	t.Helper()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for _, name := range append([]string{""}, slices.Sorted(maps.Keys(img))...) {
		path := filepath.Join(dir, filepath.FromSlash(name))
		var err error
		if name == "" || strings.HasSuffix(name, "/") {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = os.WriteFile(path, img[name], 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// changed returns which file differs in another image, or "".
func (img image) changed(other image) string {
	for _, name := range slices.Sorted(maps.Keys(img)) {
		if b, ok := other[name]; !ok {
			return name + " is gone"
		} else if string(b) != string(img[name]) {
			return name + " has changed"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(other)) {
		if _, ok := img[name]; !ok {
			return name + " is new"
		}
	}
	return ""
}

// quarantined returns the files of quarantine/.
func (img image) quarantined() (all [][]byte) {
	for _, name := range slices.Sorted(maps.Keys(img)) {
		if strings.HasPrefix(name, manifest.QuarantineDir+"/") && name != manifest.QuarantineDir+"/" {
			all = append(all, img[name])
		}
	}
	return all
}

// asOtherBoot returns MARK as if the machine had restarted since it was written.
func asOtherBoot(t *testing.T, raw []byte) []byte {
	t.Helper()
	m, reason := log.DecodeMark(raw)
	if reason != "" {
		t.Fatalf("MARK: %s", reason)
	}
	m.Boot[0] ^= 0xff
	b := m.Encode()
	return b[:]
}

// honest reports whether an error explains a problem with the files: it is ErrDamaged with the name
// of a file, or ErrNewer.
func honest(err error) bool {
	var c *engine.CorruptError
	if errors.As(err, &c) {
		return c.File != "" && c.Reason != "" && errors.Is(err, engine.ErrDamaged)
	}
	return errors.Is(err, engine.ErrNewer)
}

// guarded runs f and returns its panic as an error.
func guarded(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return f()
}

// mustOpen opens a database. If that fails, the test fails.
func mustOpen(t testing.TB, dir string, o Options) *DB {
	t.Helper()
	db, err := Open(dir, o)
	if err != nil {
		t.Fatalf("Open = %v, want no error", err)
	}
	return db
}

// mustUpdate commits writes. If that fails, the test fails.
func mustUpdate(t *testing.T, db *DB, writes map[string]*cell) engine.Rev {
	t.Helper()
	rev, err := updateAll(db, writes)
	if err != nil {
		t.Fatalf("Update = %v, want committed", err)
	}
	return rev
}

// updateAll commits writes, by internal key.
func updateAll(db *DB, writes map[string]*cell) (rev engine.Rev, err error) {
	err = db.Update(context.Background(), func(tx engine.Tx) error {
		tx.OnCommit(func(r engine.Rev) { rev = r })
		return put(tx, writes)
	})
	return rev, err
}

func put(tx engine.Tx, writes map[string]*cell) error {
	for ikey, c := range writes {
		family, key := table.SplitKey([]byte(ikey))
		in := tx.In(string(family))
		var err error
		switch {
		case c == nil:
			err = in.Delete(string(key))
		case c.expires != 0:
			err = in.SetExpiring(string(key), []byte(c.value), time.UnixMilli(c.expires))
		default:
			err = in.Set(string(key), []byte(c.value))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// userIKey returns the internal key of a key of the default family.
func userIKey(key string) string { return string(table.AppendKey(nil, "", key)) }
