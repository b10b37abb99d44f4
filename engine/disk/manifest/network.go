package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// On a network file system, two hosts can hold the write lock at the same time, and one host's
// commits then replace the other's without a trace. A database there is safe only if one host at a
// time writes to it. So a first write does not create a database there. The user has to ask for
// one, as with kvsh init.
//
// The database also records its last writer, and refuses a write that has both another host name
// and another mount:
//
//	host name  mount  for example                       the write
//	same       same   the next command                  is allowed
//	same       other  after a reboot or a remount       is allowed, and recorded
//	other      same   a new container on the same host  is allowed, and recorded
//	other      other  a second host                     is refused, until TakeOver
//
// A database without a record accepts the first host that writes to it.

// A NetworkError means that a write has not created a database, because Path is on a network file
// system. It is also an engine.ErrUnsupported.
type NetworkError struct {
	Path    string
	Network string // the name of the file system, such as "NFS"
}

func (e *NetworkError) Error() string {
	return e.Path + " does not exist, and a write creates no database on a network file system (" +
		e.Network + "), where two hosts could lose each other's writes"
}

// Is makes every NetworkError an engine.ErrUnsupported.
func (e *NetworkError) Is(target error) bool { return target == engine.ErrUnsupported }

// CheckNotOnNetwork returns a *NetworkError if a new database at path would be on a network file
// system. The directory need not exist yet.
func CheckNotOnNetwork(path string) error {
	volume := vfs.VolumeOf(path)
	if !volume.FreeKnown {
		volume = vfs.VolumeOf(ospath.Parent(path))
	}
	if !volume.IsShared() {
		return nil
	}
	return &NetworkError{Path: path, Network: volume.Network}
}

// An OtherHostError means that a write was refused, because the database at Path is on a network
// file system and another host has last written to it. It is also an engine.ErrReadOnly.
type OtherHostError struct {
	Path string
	Host string // empty if unknown
}

// Error includes the remedy, because the clients of serve and the peers of a sync get no hint.
func (e *OtherHostError) Error() string {
	return fmt.Sprintf("%s is on a network file system, where only its last writer (%s) may write, "+
		"until init takes it over", e.Path, cmp.Or(e.Host, "another host"))
}

// Is makes every OtherHostError an engine.ErrReadOnly.
func (e *OtherHostError) Is(target error) bool { return target == engine.ErrReadOnly }

// writerFile holds the last writer of a database on a network file system, as one line: the mount,
// a space, and the host name. It is in LocksDir, so a restore or a repair in place keeps it, and
// snapshots and replicas lack it. MARK could not hold it, because a host that has been taken over
// may still overwrite MARK from its cache.
//
// The line is padded to writerFileSize. So it can be overwritten in place on a full disk, and a
// client that has cached the size of the file still reads all of it.
const (
	writerFile     = LocksDir + "/.writer"
	writerFileSize = 512
)

// A Writer identifies the processes that share their locks and their page cache for a database. A
// nil *Writer is a process on a local disk, for which Check and Claim do nothing.
type Writer struct {
	host  string // empty if unknown
	mount string // the vfs.BootID in hex, or empty if unknown
}

// WriterOn returns this process as a writer of the database in dir, which is on volume. It returns
// nil unless other hosts may write there.
func WriterOn(volume vfs.Volume, dir *vfs.Dir) *Writer {
	if !volume.IsShared() {
		return nil
	}

	w := new(Writer)
	w.host, _ = os.Hostname() // without a name, the mount alone decides
	if boot := vfs.BootOf(dir); boot != (vfs.BootID{}) {
		w.mount = fmt.Sprintf("%x", boot)
	}
	return w
}

func (w *Writer) encode() []byte {
	return fmt.Appendf(nil, "%-*s\n", writerFileSize-1, w.mount+" "+w.host)
}

// decodeWriter is the inverse of Writer.encode. It decodes an empty file as the zero Writer, and so
// the zeros that a power failure may leave.
func decodeWriter(content []byte) Writer {
	mount, host, _ := strings.Cut(strings.TrimRight(string(content), " \n\x00"), " ")
	return Writer{host: host, mount: mount}
}

// mayFollow reports whether w may write to a database whose last writer was last.
func (w *Writer) mayFollow(last Writer) bool {
	isSameHost := w.host != "" && w.host == last.host
	isSameMount := w.mount != "" && w.mount == last.mount
	return isSameHost || isSameMount || last == Writer{}
}

// Check returns an *OtherHostError if w may not write to the database in dir.
func (w *Writer) Check(dir *vfs.Dir) error {
	if w == nil {
		return nil
	}
	_, err := w.readAndCheck(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// readAndCheck opens writerFile on each call, because NFS asks the server for changes only at open.
func (w *Writer) readAndCheck(dir *vfs.Dir) (last Writer, err error) {
	content, err := vfs.ReadFrom(dir, writerFile, 0)
	if err != nil {
		return Writer{}, err
	}
	last = decodeWriter(content)
	if !w.mayFollow(last) {
		return last, &OtherHostError{Path: dir.Path(), Host: last.host}
	}
	return last, nil
}

// Claim is like Check, and also records w as the last writer. The caller holds the write lock.
func (w *Writer) Claim(dir *vfs.Dir) error {
	if w == nil {
		return nil
	}

	last, err := w.readAndCheck(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		// If two hosts begin at the same time, only one can create the file.
		err = w.record(dir, os.O_EXCL)
	case err == nil && last != *w:
		err = w.record(dir, 0)
	}

	switch {
	case errors.Is(err, fs.ErrExist):
		return &OtherHostError{Path: dir.Path()}
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		// A compaction must still be able to free space. A later write makes the record.
		return nil
	}
	return err
}

// record writes w to writerFile. flag is an additional flag for os.OpenFile.
func (w *Writer) record(dir *vfs.Dir, flag int) error {
	if err := MakeFolders(dir, LocksDir); err != nil {
		return err
	}
	f, err := dir.OpenFile(writerFile, os.O_WRONLY|os.O_CREATE|vfs.NoFollow|flag, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(w.encode(), 0)
	return vfs.Finish(f, err)
}

// TakeOver makes this process the last writer of the database in dir, if that is on a network file
// system. The database may be damaged, so that its new host can repair it.
func TakeOver(dir *vfs.Dir) error {
	w := WriterOn(vfs.VolumeOf(dir.Path()), dir)
	if w == nil || (!IsDatabase(dir) && !IsLost(dir)) {
		return nil
	}
	if err := MayWrite(dir); err != nil {
		return err
	}
	return w.record(dir, 0)
}
