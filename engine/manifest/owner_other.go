//go:build !linux

package manifest

import (
	"errors"
	"os"
)

func createUnnamed(*os.Root) (*os.File, error) { return nil, errors.ErrUnsupported }
