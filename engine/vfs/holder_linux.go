package vfs

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// LockHolder returns the process that holds the flock on the file that info describes, and the name
// of its program. pid is 0 if the holder is not known.
//
// /proc/locks names the process that took each lock. But a flock belongs to the open file, which
// child processes inherit, so the lock can outlive that process. In that case, LockHolder searches
// the open files of all processes; see heir.
func LockHolder(info fs.FileInfo) (pid int, program string) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, ""
	}
	list, err := readLocks()
	if err != nil {
		return 0, ""
	}

	// /proc/locks identifies a file as MAJOR:MINOR:INODE, with the device numbers in hexadecimal.
	file := fmt.Sprintf("%02x:%02x:%d", unix.Major(st.Dev), unix.Minor(st.Dev), st.Ino)
	for line := range strings.Lines(string(list)) {
		// A line looks like "1: FLOCK ADVISORY WRITE 1234 08:01:131090 0 EOF", where 1234 is the
		// pid. In the line of a process that waits for the lock, the second word is "->".
		words := strings.Fields(line)
		if len(words) < 6 || words[1] != "FLOCK" || words[5] != file {
			continue
		}
		if pid, err = strconv.Atoi(words[4]); err != nil || pid <= 0 {
			return 0, "" // the process is in another PID namespace
		}

		// Trust the pid if that process is still running. This process is an exception: it may have
		// closed the file and left the lock to a child.
		if program := programOf(pid); program != "" && pid != os.Getpid() {
			return pid, program
		}
		return heir(file)
	}

	// The file is not in the list. But if the list was long enough to take several reads, its line
	// may have been skipped; see readLocks.
	const maxLine = 128
	if len(list) > os.Getpagesize()-maxLine {
		return heir(file)
	}
	return 0, ""
}

// readLocks returns the content of /proc/locks. Only a single read is consistent: if a lock is
// released between two reads, a line is skipped. So readLocks asks for a page, the most that the
// kernel gives at once, where os.ReadFile would begin with 512 bytes.
func readLocks() ([]byte, error) {
	f, err := os.Open("/proc/locks")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(bufio.NewReaderSize(f, os.Getpagesize()))
}

// programOf returns the program name of a process, or "" if there is no such process.
func programOf(pid int) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return strings.TrimSpace(string(name))
}

// heir returns a process that holds the flock on file (MAJOR:MINOR:INODE) through one of its
// descriptors, typically an inherited one. The fdinfo of such a descriptor includes the lock's line
// from /proc/locks. pid is 0 if heir finds no such process.
func heir(file string) (pid int, program string) {
	open, _ := filepath.Glob("/proc/[0-9]*/fdinfo/*")
	for _, path := range open {
		info, _ := os.ReadFile(path)
		_, lock, isLocked := strings.Cut(string(info), "FLOCK")
		if line, _, _ := strings.Cut(lock, "\n"); !isLocked || !strings.Contains(line, " "+file+" ") {
			continue
		}
		if pid, err := strconv.Atoi(strings.Split(path, "/")[2]); err == nil {
			return pid, programOf(pid)
		}
	}
	return 0, ""
}
