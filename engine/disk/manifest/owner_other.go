//go:build !linux

package manifest

import (
	"errors"
	"os"
)

// createUnnamed always fails, because only Linux has O_TMPFILE. The caller falls back to a named
// file.
func createUnnamed(*os.Root) (*os.File, error) { return nil, errors.ErrUnsupported }
