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

// LockHolder returns which process has the lock of a file, according to /proc/locks. pid is 0 if that
// is not known.
func LockHolder(info fs.FileInfo) (pid int, program string) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, ""
	}
	list, err := readLocks()
	if err != nil {
		return 0, ""
	}

	file := fmt.Sprintf("%02x:%02x:%d", unix.Major(st.Dev), unix.Minor(st.Dev), st.Ino)
	for line := range strings.Lines(string(list)) {
		// "1: FLOCK ADVISORY WRITE 1234 08:01:131090 0 EOF". For a process that waits,
		// the second word is "->".
		words := strings.Fields(line)
		if len(words) < 6 || words[1] != "FLOCK" || words[5] != file {
			continue
		}
		if pid, err = strconv.Atoi(words[4]); err != nil || pid <= 0 {
			return 0, "" // the process is in another PID namespace
		}
		if program := programOf(pid); program != "" && pid != os.Getpid() { // this process may have closed its copy
			return pid, program
		}
		return heir(file) // it has ended, and a program that it has started has the file open
	}

	const maxLine = 128
	if len(list) > os.Getpagesize()-maxLine { // It took several reads, so the line may have been skipped.
		return heir(file)
	}
	return 0, ""
}

// readLocks returns /proc/locks. Only a single read is consistent: if a lock is released between two reads, a line is skipped. So
// readLocks asks for as much as the kernel gives at once, a page, where os.ReadFile would begin with 512 bytes.
func readLocks() ([]byte, error) {
	f, err := os.Open("/proc/locks")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(bufio.NewReaderSize(f, os.Getpagesize()))
}

// programOf returns the name of a process, or "" if there is none.
func programOf(pid int) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return strings.TrimSpace(string(name))
}

// heir returns a process that has a lock because it has inherited the open file.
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
