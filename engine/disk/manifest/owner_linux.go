package manifest

import (
	"os"

	"golang.org/x/sys/unix"
)

// createUnnamed creates a file in root that has no name, so the directory does not change, and the
// file vanishes when it is closed. Not every file system supports that.
func createUnnamed(root *os.Root) (*os.File, error) {
	return root.OpenFile(".", os.O_WRONLY|unix.O_TMPFILE, 0o600)
}
