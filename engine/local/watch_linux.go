package local

import (
	"os"

	"golang.org/x/sys/unix"
)

// A fileWatch reports when a file has changed, so that a watch need not read the file again and again.
type fileWatch struct {
	f    *os.File      // an inotify instance
	wake chan struct{} // receives a value after a change; one value is enough for several changes
}

// newFileWatch returns a fileWatch that follows no file yet, or nil if the system has no inotify
// instance left. The caller must close it.
func newFileWatch() *fileWatch {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil
	}
	notifier := &fileWatch{os.NewFile(uintptr(fd), "inotify"), make(chan struct{}, 1)}

	// The content of the events does not matter. The goroutine ends when close makes Read fail.
	go func() {
		for b := make([]byte, 4096); ; {
			if _, err := notifier.f.Read(b); err != nil {
				return
			}
			select {
			case notifier.wake <- struct{}{}:
			default:
			}
		}
	}()
	return notifier
}

// follow starts to report changes of the file that is at path now, and returns false if that is not
// possible. It may be called again for the same file.
func (n *fileWatch) follow(path string) bool {
	conn, err := n.f.SyscallConn()
	if err != nil {
		return false
	}
	errControl := conn.Control(func(fd uintptr) {
		_, err = unix.InotifyAddWatch(int(fd), path, unix.IN_MODIFY|unix.IN_ATTRIB|unix.IN_MOVE_SELF)
	})
	return err == nil && errControl == nil
}

func (n *fileWatch) close() { n.f.Close() }
