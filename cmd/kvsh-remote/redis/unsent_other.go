//go:build !linux

package redis

import "syscall"

// limitUnsent has an effect only on Linux.
func limitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
