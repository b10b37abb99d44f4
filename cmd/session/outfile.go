package session

import (
	"errors"
	"io/fs"
	"os"

	"kvsh/format"
)

// runToFile runs a command of the shell with its data redirected to a file. If the command fails before it has printed
// anything, the file is neither created nor emptied.
func (s *Session) runToFile(name string, appends bool, run func() error) error {
	if err := s.Outside(name); err != nil {
		return err
	}
	// Open the file first: if that fails, the command must not have changed the database.
	_, err := os.Lstat(name)
	created := errors.Is(err, fs.ErrNotExist)
	flags := os.O_CREATE | os.O_WRONLY
	if appends {
		flags |= os.O_APPEND
	}
	f, err := os.OpenFile(name, flags, 0o666)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	isRegular := info.Mode().IsRegular() // unlike /dev/null
	out := &outFile{file: f, stale: isRegular && !appends}
	s.Data.Reset(out)
	err = errors.Join(run(), s.Data.Flush())
	s.Data.Reset(s.dataOut())
	if err != nil && !errors.Is(err, ErrNo) && out.written == 0 {
		if created {
			err = errors.Join(err, os.Remove(name))
		}
		return errors.Join(err, f.Close())
	}
	err = errors.Join(err, out.truncate(), f.Close())
	if err == nil && isRegular && s.OutTerminal {
		s.Remark("wrote " + format.HumanSize(out.written) + " to " + Quoted(name))
	}
	return err
}

// An outFile is a file whose old content is removed only when there is new content.
type outFile struct {
	file    *os.File
	stale   bool // the old content is still to be removed
	written int64
}

func (o *outFile) Write(b []byte) (int, error) {
	if err := o.truncate(); err != nil {
		return 0, err
	}
	n, err := o.file.Write(b)
	o.written += int64(n)
	return n, err
}

func (o *outFile) truncate() error {
	if !o.stale {
		return nil
	}
	o.stale = false
	return o.file.Truncate(0)
}
