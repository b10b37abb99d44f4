// Package localtest opens databases for the tests of the packages that local is built from. The
// tests inside package local cannot import it, because that would be an import cycle. Helpers that
// they need too are in package fixture, which does not import local.
package localtest

import (
	"cmp"
	"testing"
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
)

// Open opens a database, and closes it when the test ends.
func Open(t testing.TB, dir string, o local.Options) *local.DB {
	t.Helper()
	// The default wait for the write lock is too short for a test machine that stalls.
	o.Wait = cmp.Or(o.Wait, time.Minute)
	db, err := local.Open(dir, o)
	if err != nil {
		t.Fatalf("Open(%s) = %v", dir, err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// WithSizes returns o with the size thresholds s, which decide when the database flushes and
// merges. Package local does not export them.
func WithSizes(o local.Options, s testhook.Sizes) local.Options {
	testhook.SetSizes(&o, s)
	return o
}

// RichDir creates a database with every kind of file (see fixture.RichDir), and returns its path
// and the options to open it.
func RichDir(t *testing.T) (string, local.Options) {
	t.Helper()
	dir, now := fixture.RichDir(t)
	return dir, local.Options{MustExist: true, Now: now}
}

// Identity returns the database ID and the copy ID from the manifest in dir.
func Identity(t *testing.T, dir string) manifest.Identity {
	t.Helper()
	man, err := manifest.Read(vfs.At(vfs.OS, dir))
	if err != nil {
		t.Fatal(err)
	}
	return man.Ident
}
