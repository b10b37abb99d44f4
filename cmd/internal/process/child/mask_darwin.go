package child

import "golang.org/x/sys/unix"

// ignoresHangup reports whether a process is known to ignore SIGHUP, as under nohup.
func ignoresHangup(pid int) bool {
	info, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	// In a signal mask, bit n-1 stands for signal n.
	return err == nil && info.Proc.P_sigignore&(1<<(unix.SIGHUP-1)) != 0
}
