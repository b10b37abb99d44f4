package manifest

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A WriteLock is the lock that a process must hold to write to a database. The zero value is ready
// to use.
//
// It consists of advisory locks (flock) on two directories. The lock on log/ is the write lock
// itself. The lock on the database directory, next, is a turnstile: a writer takes it, waits for
// the write lock, and then releases it for the next writer. A process that has just released the
// write lock must pass the turnstile again, so it cannot starve the others.
//
// The locks are on directories and not on lock files, because people remove lock files by mistake.
type WriteLock struct{ next, log DirLock }

// Take takes the write lock of the database in dir. It returns a *engine.BusyError if that takes
// longer than wait.
func (l *WriteLock) Take(ctx context.Context, dir *vfs.Dir, wait time.Duration) error {
	until := lockDeadline(wait)
	err := l.queue(ctx, dir, until)
	if err == nil {
		err = l.log.Take(ctx, dir, log.Dir, until)
		l.next.Release()
	}
	return busy(err, dir)
}

// lockDeadline returns when a writer that begins to wait now gives up.
func lockDeadline(wait time.Duration) time.Time {
	// Use the real clock, not the database's Options.Now, which tests may set to any time.
	return time.Now().Add(wait)
}

// queue waits for the turnstile. Every write to a database begins here, so queue also checks that
// this user may write to it, whenever it has to open the directory.
func (l *WriteLock) queue(ctx context.Context, dir *vfs.Dir, until time.Time) error {
	if l.next.dir == nil {
		if err := MayWrite(dir); err != nil {
			return err
		}
	}
	return l.next.Take(ctx, dir, ".", until)
}

// Release releases the lock. The directories stay open for the next Take.
func (l *WriteLock) Release() { l.log.Release() }

// Close releases the lock if it is held, and closes the directories.
func (l *WriteLock) Close() {
	l.next.Close()
	l.log.Close()
}

// LockWriters blocks all writers until unlock is called. It also works for a directory without
// log/, that is, for a damaged database or one that is being created.
func LockWriters(ctx context.Context, dir *vfs.Dir, wait time.Duration) (unlock func(), err error) {
	until := lockDeadline(wait)
	l := new(WriteLock)
	err = l.queue(ctx, dir, until)
	if err == nil {
		err = l.log.Take(ctx, dir, log.Dir, until)
		if errors.Is(err, fs.ErrNotExist) {
			// Without log/ nobody can write, and nobody can create it while l.next is locked.
			err = nil
		}
	}
	if err != nil {
		l.Close()
		return nil, busy(err, dir)
	}
	return l.Close, nil
}

// A DirLock is an advisory lock (flock) on a directory or file. Only one goroutine may use it.
type DirLock struct {
	dir     vfs.File    // nil until Take opens it
	info    fs.FileInfo // identifies dir, so that Take can detect a replacement
	granted chan error  // receives the result of waitForLock; nil if no such goroutine is pending
}

// LockOf returns the lock of an open file, which DirLock.Close will close. Call its Take with a nil
// fsys.
func LockOf(f vfs.File) *DirLock { return &DirLock{dir: f} }

// Take takes the lock of the directory name. It returns engine.ErrBusy if it cannot get the lock
// before the given time.
//
// Somebody may replace a directory while another process has its lock or waits for it. A lock on
// the old directory keeps nobody out. So Take checks that the name still leads to the directory
// that it has locked, and otherwise begins again. If fsys is nil, Take skips that check, and the
// file must be open already.
func (l *DirLock) Take(ctx context.Context, fsys vfs.FS, name string, until time.Time) error {
	for {
		if err := l.open(fsys, name); err != nil {
			return err
		}
		if err := l.wait(ctx, until); err != nil || fsys == nil {
			return err
		}
		now, err := fsys.Stat(name)
		if err == nil && vfs.SameFile(now, l.info) {
			return nil
		}
		l.Close()
		if err != nil {
			return err
		}
	}
}

// open opens the directory name if none is open.
func (l *DirLock) open(fsys vfs.FS, name string) error {
	if l.dir != nil {
		return nil
	}
	dir, err := fsys.Open(name)
	if err != nil {
		return err
	}
	if l.info, err = dir.Stat(); err != nil {
		dir.Close()
		return err
	}
	l.dir = dir
	return nil
}

// wait takes the lock of the open directory. flock has no timeout, so if the lock is not free, a
// goroutine makes the blocking call while wait watches the deadline and ctx.
func (l *DirLock) wait(ctx context.Context, until time.Time) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	for {
		if l.granted == nil {
			if ok, err := l.dir.Lock(false); ok || err != nil {
				return err
			}
			if !time.Now().Before(until) {
				return engine.ErrBusy
			}
			l.granted = make(chan error)
			go waitForLock(l.dir, l.granted)
		}

		// If the channel is closed, the goroutine has got the lock and released it again, so start
		// over.
		select {
		case err, ok := <-l.granted:
			l.granted = nil
			if ok {
				return err
			}
		case <-time.After(time.Until(until)):
			return engine.ErrBusy
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// waitForLock waits for the lock and sends the result to granted. The system call cannot be
// cancelled. So it continues after Take has given up, and the next Take receives the result. If
// nobody is receiving when the lock is granted, waitForLock releases it and closes the channel.
func waitForLock(dir vfs.File, granted chan error) {
	_, err := dir.Lock(true)
	select {
	case granted <- err:
	default:
		_ = dir.Unlock()
		close(granted)
	}
}

// Release releases the lock. The directory stays open for the next Take.
func (l *DirLock) Release() { _ = l.dir.Unlock() }

// Close releases the lock and closes the directory. If a goroutine is waiting for the lock, the
// directory is closed after that.
func (l *DirLock) Close() {
	switch dir, granted := l.dir, l.granted; {
	case granted != nil:
		go func() {
			<-granted
			dir.Close()
		}()
	case dir != nil:
		dir.Close()
	}
	*l = DirLock{}
}

// busy turns engine.ErrBusy into a *engine.BusyError that names the process that holds the write
// lock, if that is known. It returns other errors unchanged.
func busy(err error, dir *vfs.Dir) error {
	if err != engine.ErrBusy {
		return err
	}
	e := new(engine.BusyError)
	if info, err := dir.Stat(log.Dir); err == nil {
		e.Pid, e.Command = vfs.LockHolder(info)
	}
	return e
}

// CurrentWriter returns the process that is writing to the database in dir, and the name of its
// program. pid is 0 if nobody is writing, and always on systems other than Linux.
func CurrentWriter(dir string) (pid int, program string) {
	info, err := os.Stat(ospath.Join(dir, log.Dir))
	if err != nil {
		return 0, ""
	}
	return vfs.LockHolder(info)
}
