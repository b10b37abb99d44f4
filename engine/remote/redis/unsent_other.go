//go:build !linux

package redis

import "syscall"

// limitUnsent does nothing on this system. On Linux, it is the net.Dialer.Control function that
// limits the unsent bytes that the kernel buffers for a socket.
func limitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
