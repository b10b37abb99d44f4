package redis

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// limitUnsent makes the writes to a socket keep pace with the network. Otherwise the kernel accepts
// megabytes at once, and the time that it takes to send them looks like a silent server. The limit
// does not apply to bytes in flight, so it does not slow down a fast link.
func limitUnsent(_, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) {
		// The connection also works without the option.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 2*writeChunk)
	})
}
