//go:build !linux && !darwin

package child

import (
	"fmt"
	"syscall"
)

// ignoresHangup reports whether a process is known to ignore SIGHUP, as under nohup.
func ignoresHangup(pid int) bool {
	// ps prints a hexadecimal mask in which bit n-1 stands for signal n. If ps fails, mask stays 0.
	var mask uint64
	_, _ = fmt.Sscanf(ps("-o", "sigignore=", "-p", fmt.Sprint(pid)), "%x", &mask)
	return mask&(1<<(syscall.SIGHUP-1)) != 0
}
