package manifest

import (
	"os"

	"golang.org/x/sys/unix"
)

// createUnnamed creates a file that has no name, so the directory does not change. Not every file system can do that.
func createUnnamed(root *os.Root) (*os.File, error) {
	return root.OpenFile(".", os.O_WRONLY|unix.O_TMPFILE, 0o600)
}
