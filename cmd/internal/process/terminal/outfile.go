package terminal

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/ospath"
)

// This file implements > FILE and >> FILE. sh truncates the file before the command runs, so a
// mistyped command destroys it. kvsh takes three steps instead:
//
//	before the command   openOutFile checks that the file is writable, and changes nothing
//	at the first write   begin creates or truncates the file
//	after a success      finish does the same, if there was no output
//
// With KeepOutFileOnFailure, the output goes to a temporary file, the spool, and only finish
// touches the real file.

// ToFile calls run with its results redirected to a file. If run fails before printing anything,
// the file is neither created nor truncated. exit.ErrNo, as from a grep without a match, counts as
// a success here. checkStart can reject the first bytes of the output. ToFile returns the number of
// bytes written, and whether the file is a regular one.
func (t *Terminal) ToFile(
	ctx context.Context, name string, appends bool, checkStart func([]byte) error, run func() error,
) (written int64, isRegular bool, err error) {
	// Check the file first: if it cannot be written, the command must not have changed the database.
	out, err := openOutFile(ctx, name, appends)
	if err != nil {
		return 0, false, err
	}

	out.checkStart = checkStart
	if out.isRegular {
		t.OutFile, t.Appends, t.outFile = name, appends, out
		defer func() { t.OutFile, t.Appends, t.outFile = "", false, nil }()
	} else {
		stop := out.unblockOnCancel()
		defer stop()
	}

	t.sendDataTo(out)
	err = exit.Outcome(run(), t.Data.Flush())
	t.sendDataTo(t.dataOut())

	if completed(err) {
		err = exit.Outcome(err, out.finish())
	}
	if out.spool != nil {
		err = exit.Outcome(err, out.spool.Close())
	}
	if out.file != nil {
		err = exit.Outcome(err, out.file.Close())
	}
	return out.written, out.isRegular, err
}

// KeepOutFileOnFailure makes > replace a regular file only if the running command succeeds. Call it before printing any results.
//
// The results wait in a temporary file, and are then copied. A rename would lose the file's owner and hard links. If no
// temporary file can be created, the results are written directly.
func (t *Terminal) KeepOutFileOnFailure() {
	if t.outFile == nil || t.outFile.spool != nil || t.Appends {
		return
	}
	for _, dir := range []string{ospath.Dir(t.OutFile), os.TempDir()} {
		if spool, err := os.CreateTemp(dir, ".kvsh-*.tmp"); err == nil {
			_ = os.Remove(spool.Name()) // without a name, it cannot be left behind
			t.outFile.spool = spool
			return
		}
	}
}

// KeepOutFilePrivate makes a file that > or >> creates readable only by its owner. Call it before
// printing any results.
func (t *Terminal) KeepOutFilePrivate() {
	if t.outFile != nil {
		t.outFile.mode = 0o600
	}
}

// WriteToPipe calls write with a named pipe. It waits for the reader only until ctx ends.
func WriteToPipe(ctx context.Context, name string, write func(io.Writer) error) error {
	// Only with O_CREATE does Linux refuse another user's pipe in /tmp; see protected_fifos in proc(5).
	f, err := openFile(ctx, name, os.O_WRONLY|os.O_CREATE|os.O_APPEND)
	if err != nil {
		return err
	}
	out := &outFile{ctx: ctx, name: name, file: f, checkStart: func([]byte) error { return nil }}
	stop := out.unblockOnCancel()
	defer stop()
	return errors.Join(write(out), f.Close())
}

// An outFile is a file that is not created or truncated until there is output to write.
type outFile struct {
	ctx       context.Context // ends a write that is blocked
	name      string
	flags     int
	mode      fs.FileMode // of a new file, before the umask
	file      *os.File    // nil until a new file is created
	spool     *os.File    // if it is not nil, it holds the output until finish
	isRegular bool        // false for a device such as /dev/null
	stale     bool        // the file still has its old content, which begin must truncate
	written   int64       // the number of bytes of output so far

	checkStart func([]byte) error // called before the first bytes are written; may reject them
}

// openOutFile opens an existing file, or checks that a new one can be created. It modifies nothing.
func openOutFile(ctx context.Context, name string, appends bool) (*outFile, error) {
	o := &outFile{ctx: ctx, name: name, flags: os.O_WRONLY, mode: 0o666, isRegular: true}
	if appends {
		o.flags |= os.O_APPEND
	}
	f, err := openFile(ctx, name, o.flags)
	if errors.Is(err, fs.ErrNotExist) && name != "" {
		return o, checkCreatable(name)
	}
	if err != nil {
		return nil, err
	}

	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	o.file, o.isRegular = f, info.Mode().IsRegular()
	o.stale = o.isRegular && !appends
	return o, nil
}

// checkCreatable returns an error if the directory of a missing file does not accept new files. It follows a dangling
// symbolic link, as open does.
func checkCreatable(name string) error {
	dir, _ := filepath.Split(name)
	if target, err := os.Readlink(name); err == nil {
		if !filepath.IsAbs(target) {
			target = dir + target
		}
		return checkCreatable(target)
	}
	const writeAndSearch = 0o3
	if err := syscall.Access(dir+".", writeAndSearch); err != nil {
		return &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return nil
}

// unblockOnCancel makes a write fail once the context has ended, because a named pipe blocks while
// its reader is stalled. It has no effect on a device without deadlines. Call stop after the last
// write.
func (o *outFile) unblockOnCancel() (stop func() bool) {
	return context.AfterFunc(o.ctx, func() { _ = o.file.SetWriteDeadline(time.Now()) })
}

func (o *outFile) Write(b []byte) (int, error) {
	if o.written == 0 && len(b) > 0 {
		if err := o.checkStart(b); err != nil {
			return 0, err
		}
	}

	dest := o.spool
	if dest == nil {
		if err := o.begin(); err != nil {
			return 0, err
		}
		dest = o.file
	}
	n, err := dest.Write(b)
	o.written += int64(n)
	// The deadline comes from unblockOnCancel, so report its cause.
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = o.ctx.Err()
	}
	return n, err
}

// finish gives the file its final content after the command has succeeded.
func (o *outFile) finish() error {
	if o.spool == nil {
		return o.begin()
	}

	// Keep begin from truncating the file. The spool is copied over the old content instead.
	o.stale = false
	if err := o.begin(); err != nil {
		return err
	}
	old, err := o.file.Stat()
	if err != nil {
		return err
	}

	// Write the part beyond the old end first, so that a full disk is noticed while the old content
	// is intact.
	overlap := min(old.Size(), o.written)
	if err := o.copySpool(overlap, o.written); err != nil {
		return errors.Join(err, o.file.Truncate(old.Size()))
	}
	if err := o.copySpool(0, overlap); err != nil {
		return err
	}
	return o.file.Truncate(o.written)
}

// copySpool copies a range of the spool to the same offsets in the file.
func (o *outFile) copySpool(from, to int64) error {
	_, err := io.Copy(io.NewOffsetWriter(o.file, from), io.NewSectionReader(o.spool, from, to-from))
	return err
}

// begin creates or truncates the file the first time it is called.
func (o *outFile) begin() (err error) {
	switch {
	case o.file == nil:
		o.file, err = os.OpenFile(o.name, o.flags|os.O_CREATE, o.mode)
	case o.stale:
		o.stale = false
		err = o.file.Truncate(0)
	}
	return err
}
