package child

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// ignoresHangup reports whether a process is known to ignore SIGHUP, as under nohup.
func ignoresHangup(pid int) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return isInMask(status, "SigIgn", syscall.SIGHUP)
}

// isInMask reports whether sig is in the named signal mask of status, the text of /proc/PID/status.
// A mask is a hexadecimal number in which bit n-1 stands for signal n, so "SigIgn:
// 0000000000000001" means that SIGHUP is ignored. A missing mask counts as empty.
func isInMask(status []byte, name string, sig syscall.Signal) bool {
	_, text, _ := strings.Cut(string(status), "\n"+name+":")
	var mask uint64
	_, _ = fmt.Sscanf(text, "%x", &mask)
	return mask&(1<<(sig-1)) != 0
}
