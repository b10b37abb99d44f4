package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// memoryRoot is where Linux has a file system in memory.
const memoryRoot = "/dev/shm"

// TempInMemory points TMPDIR at a file system in memory, where fsync costs nothing. It is for the
// TestMain of a package whose tests are not about the disk. A TMPDIR that is already set stays.
func TempInMemory() {
	// In a container, the file system is often small and does not allow programs.
	if os.Getenv("TMPDIR") == "" && hasRoom(memoryRoot) && allowsPrograms(memoryRoot) {
		os.Setenv("TMPDIR", memoryRoot)
	}
}

func hasRoom(dir string) bool {
	const minFreeBytes = 2 << 30
	var stat syscall.Statfs_t
	return syscall.Statfs(dir, &stat) == nil && uint64(stat.Bavail)*uint64(stat.Bsize) >= minFreeBytes
}

func allowsPrograms(dir string) bool {
	temp, err := os.MkdirTemp(dir, "kvsh-")
	if err != nil {
		return false
	}
	defer os.RemoveAll(temp)
	script := filepath.Join(temp, "script")
	return os.WriteFile(script, []byte("#!/bin/sh\n"), 0o700) == nil && exec.Command(script).Run() == nil
}
