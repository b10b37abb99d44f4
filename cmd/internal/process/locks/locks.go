// Package locks takes the named locks of a database, under which the commands lock, memo and work
// run their programs. These locks do not block reads or writes.
//
// For a database in a directory, a lock is an flock on a file in its subdirectory locks/. For a
// database on a server, it is a lease, which is renewed while it is held and can be lost.
package locks

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/process/child"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/lockfile"
	"kvsh/engine/ospath"
	"kvsh/engine/remote"
	"kvsh/engine/vfs"
)

// A Set is the locks of one database.
type Set struct {
	Path   string            // the path or URL of the database
	Server remote.Locker     // the open database if Path names a server, and otherwise nil
	Note   func(text string) // tells the user if locks may not work on this file system
}

// A Held is a lock that this process holds.
type Held struct {
	child.Lock
	release func()
}

// leased returns a lock on a server. The context lease ends if the lock is lost.
func leased(lease context.Context, release func()) *Held {
	return &Held{child.Lock{Lease: lease}, release}
}

// Release gives up the lock. Its file stays, and remains locked while a process that has inherited
// it keeps it open.
func (l *Held) Release() { l.release() }

// Cover returns c, changed to run under the lock. Once the program has started, a lock file names
// it as the holder.
func (l *Held) Cover(c child.Command) child.Command {
	c.Lock = &l.Lock
	if l.File != nil {
		c.Started = func(pid int) { lockfile.SetHolder(l.File, pid, c.Words[0]) }
	}
	return c
}

// Hold takes a lock of the database, waiting as long as wait. The end of ctx ends only the waiting: the lock is held, and a
// lease is renewed, until it is released.
func (s Set) Hold(ctx context.Context, name string, wait time.Duration) (*Held, error) {
	if s.Server != nil {
		return holdLease(ctx, s.Server, name, wait)
	}
	if dbpath.IsMemory(s.Path) {
		// Only this session can see the database, and its commands run one at a time.
		return &Held{release: func() {}}, nil
	}
	if dbpath.IsSnapshot(s.Path) {
		return nil, engine.ErrReadOnly
	}

	// A lock on a network drive does not keep out the host that writes to the database.
	volume, dir := vfs.VolumeOf(s.Path), vfs.At(vfs.OS, s.Path)
	volume.WarnOfNetwork(s.Path, s.Note)
	if err := manifest.WriterOn(volume, dir).Check(dir); err != nil {
		return nil, err
	}

	f, err := lockfile.Take(ctx, s.Path, name, wait)
	if err != nil {
		return nil, err
	}
	return &Held{child.Lock{File: f}, func() { f.Close() }}, nil
}

// holdLease takes a lock on a server. Server.Lock uses one context both for waiting and for holding
// the lease, so holdLease passes one that follows ctx only until Lock has returned.
func holdLease(ctx context.Context, server remote.Locker, name string, wait time.Duration) (*Held, error) {
	renewing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, cancel)
	lease, release, err := server.Lock(renewing, name, wait)
	isCanceled := !detach()
	if isCanceled && err == nil {
		release()
	}
	if isCanceled {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	return leased(lease, release), nil
}

// Holder describes who holds a lock, or returns "" if it is free. It creates no file. It tests a
// lock file by taking it for an instant, but takes no lock on a server.
func (s Set) Holder(ctx context.Context, name string) (string, error) {
	if s.Server != nil {
		return s.Server.LockHolder(ctx, name)
	}
	f, err := os.Open(ospath.Join(s.Path, manifest.LocksDir, name))
	if err != nil {
		return "", nil
	}

	err = lockfile.Wait(ctx, f, 0)
	busy, ok := errors.AsType[*engine.BusyError](err)
	switch {
	case err == nil:
		return "", f.Close()
	case !ok:
		return "", err
	case busy.Pid == 0:
		return "another process", nil
	case busy.Since.IsZero():
		return fmt.Sprintf("process %d (%s)", busy.Pid, busy.Command), nil
	}
	return fmt.Sprintf("process %d (%s) for %s", busy.Pid, busy.Command, time.Since(busy.Since).Round(time.Millisecond)), nil
}

// RemoveFree removes the files of the locks whose names begin with prefix, unless they are held.
func (s Set) RemoveFree(prefix string) {
	s.removeFree(context.Background(), func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// RemoveAllFree removes the file of every lock that is not held, and stops early if ctx ends. It is
// for occasional cleanup. Release leaves the file, because removing it after each use would make
// its waiters queue again in random order.
func (s Set) RemoveAllFree(ctx context.Context) { s.removeFree(ctx, isProgramLock) }

// isProgramLock reports whether a file in locks/ belongs to lock, memo or work, and not to the
// engine, which keeps files of its own there. The locks of those commands have a name that the user
// chose, or a prefix such as ".memo-" followed by a digest.
func isProgramLock(name string) bool {
	kind, _, _ := strings.Cut(name, "-")
	return lockfile.IsName(name) || slices.Contains([]string{".name", ".memo", ".job"}, kind)
}

func (s Set) removeFree(ctx context.Context, matches func(name string) bool) {
	if dbpath.CheckHasFiles(s.Path) != nil {
		return
	}
	files, _ := os.ReadDir(ospath.Join(s.Path, manifest.LocksDir))
	for _, f := range files {
		if ctx.Err() == nil && matches(f.Name()) {
			lockfile.RemoveIfFree(s.Path, f.Name())
		}
	}
}

// Digest returns a hash of the words as 32 hex digits, for use in the name of a lock. The words may
// have any length and contain any bytes. Other processes must arrive at the same name, so the
// result must not change between releases.
func Digest(words ...string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(strings.Join(words, "\x00"))))
}
