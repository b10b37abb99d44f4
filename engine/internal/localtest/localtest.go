// Package localtest opens databases for the tests of the packages that local is built from. Whatever the tests of local
// share with them is in package fixture, which does not import local.
package localtest

import (
	"cmp"
	"testing"
	"time"

	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/manifest"
	"kvsh/engine/vfs"
)

// Open opens a database, and closes it when the test ends.
func Open(t testing.TB, dir string, o local.Options) *local.DB {
	t.Helper()
	o.Wait = cmp.Or(o.Wait, time.Minute) // The default is too short for a machine that stalls.
	db, err := local.Open(dir, o)
	if err != nil {
		t.Fatalf("Open(%s) = %v", dir, err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// WithSizes returns o with other thresholds.
func WithSizes(o local.Options, s testhook.Sizes) local.Options {
	testhook.SetSizes(&o, s)
	return o
}

// RichDir returns fixture.RichDir and the options to open it.
func RichDir(t *testing.T) (string, local.Options) {
	t.Helper()
	dir, now := fixture.RichDir(t)
	return dir, local.Options{MustExist: true, Now: now}
}

// Identity returns the identity of the database in a directory.
func Identity(t *testing.T, dir string) manifest.Identity {
	t.Helper()
	man, err := manifest.Read(vfs.At(vfs.OS, dir))
	if err != nil {
		t.Fatal(err)
	}
	return man.Ident
}
