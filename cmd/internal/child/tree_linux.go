package child

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// adoptsOrphans is true if a descendant whose parent exits becomes a child of the keeper.
const adoptsOrphans = true

// seesPipes is true if the plumbing of a process is known rather than guessed.
const seesPipes = true

func becomeKeeper() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	_ = os.WriteFile("/proc/self/comm", []byte("keeper"), 0) // without "kvsh", so that it survives pkill -9 kvsh
}

// programAttributes has the program terminated if its keeper is killed.
func programAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
}

// executable returns a path to the running executable, which works even after an upgrade has replaced the file.
func executable() (path string, isCopy bool, err error) {
	const self = "/proc/self/exe"
	_, err = os.Stat(self)
	return self, false, err
}

// listProcesses returns at least the descendants of this process, including zombies.
func listProcesses() []process {
	// A /proc of another PID namespace, as after unshare --pid, has other numbers for the processes.
	self, _ := os.Readlink("/proc/self")
	if self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	var table []process
	for _, dir := range candidates(self) {
		// "PID (NAME) STATE PARENT GROUP SESSION …", where NAME can contain anything.
		stat, _ := os.ReadFile(dir + "/stat")
		fields := filepath.Base(dir) + string(stat[bytes.LastIndexByte(stat, ')')+1:])
		p, state := process{}, ""
		if _, err := fmt.Sscan(fields, &p.pid, &state, &p.parent, &p.group, &p.session); err != nil {
			continue
		}
		status, _ := os.ReadFile(dir + "/status")
		p.plumbing = plumbingOf(dir)
		_, _ = fmt.Sscanf(string(status), "Name: %s", &p.name)
		p.diesOfTerm = !isInMask(status, "SigIgn", syscall.SIGTERM) && !isInMask(status, "SigCgt", syscall.SIGTERM)
		table = append(table, p)
	}
	return table
}

func plumbingOf(dir string) (p plumbing) {
	pipes := map[string]string{}
	descriptors, _ := os.ReadDir(dir + "/fd")
	for _, fd := range descriptors {
		file, _ := os.Readlink(dir + "/fd/" + fd.Name())
		if !strings.HasPrefix(file, "pipe:") {
			continue
		}
		pipes[fd.Name()] = file
		switch link, err := fd.Info(); { // the permissions of the link show how the file was opened
		case err != nil:
		case link.Mode()&0o200 != 0:
			p.writes = append(p.writes, file)
		default:
			p.reads = append(p.reads, file)
		}
	}
	p.stdin, p.stdout, p.stderr = pipes["0"], pipes["1"], pipes["2"]
	return p
}

// candidates returns the directories in /proc of the descendants of a process. If the kernel was built without lists of
// children, it returns every process's directory.
func candidates(pid string) []string {
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		all, _ := filepath.Glob("/proc/[0-9]*")
		return all
	}
	dirs := []string{"/proc/" + pid}
	for i := 0; i < len(dirs); i++ {
		lists, _ := filepath.Glob(dirs[i] + "/task/*/children")
		for _, list := range lists {
			children, _ := os.ReadFile(list)
			for child := range strings.FieldsSeq(string(children)) {
				dirs = append(dirs, "/proc/"+child)
			}
		}
	}
	return dirs[1:]
}
