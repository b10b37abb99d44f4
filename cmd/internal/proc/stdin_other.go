//go:build !linux

package proc

import (
	"context"
	"os"
)

// HasOwnInput always reports false, because only Linux shows the stdin of the parent process.
func HasOwnInput(ctx context.Context, stdin *os.File, isPatient bool) bool { return false }
