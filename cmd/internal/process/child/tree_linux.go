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

// These are the Linux versions of the functions with which a keeper, the process that supervises a
// program, keeps track of the program's descendants. They read /proc. tree_other.go has the
// versions for other systems.

// adoptsOrphans is true if a descendant whose parent exits becomes a child of the keeper.
const adoptsOrphans = true

// seesPipes is true if the pipes of a process are known rather than guessed.
const seesPipes = true

// becomeKeeper makes this process adopt its orphaned descendants, and renames it. The new name does
// not contain "kvsh", so the keeper survives pkill -9 kvsh and can still stop the program.
func becomeKeeper() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	_ = os.WriteFile("/proc/self/comm", []byte("keeper"), 0)
}

// programAttributes makes the kernel send the program SIGTERM if its keeper is killed.
func programAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
}

// executable returns a path to the running executable, which works even after an upgrade has
// replaced the file. Linux therefore needs no temporary copy, and isCopy is always false.
func executable() (path string, isCopy bool, err error) {
	const self = "/proc/self/exe"
	_, err = os.Stat(self)
	return self, false, err
}

// listProcesses returns at least the descendants of this process, including zombies. It returns nil
// if /proc cannot be used.
func listProcesses() []process {
	// If /proc belongs to another PID namespace, as after unshare --pid, its process IDs are
	// useless.
	self, _ := os.Readlink("/proc/self")
	if self != strconv.Itoa(os.Getpid()) {
		return nil
	}

	var table []process
	for _, dir := range candidates(self) {
		// The format is "PID (NAME) STATE PARENT GROUP SESSION …". NAME can contain anything, so
		// parse the text after the last ')'. If the process is gone, Sscan fails.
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

// plumbingOf returns the anonymous pipes of the process whose directory in /proc is dir. A pipe is
// identified by the target of its link, such as "pipe:[1234]", which is the same for both ends.
func plumbingOf(dir string) (p plumbing) {
	pipes := map[string]string{}
	descriptors, _ := os.ReadDir(dir + "/fd")
	for _, fd := range descriptors {
		file, _ := os.Readlink(dir + "/fd/" + fd.Name())
		if !strings.HasPrefix(file, "pipe:") {
			continue
		}
		pipes[fd.Name()] = file

		// The link has the owner's write permission if the descriptor is open for writing.
		switch link, err := fd.Info(); {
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

	// Each thread has its own list of children. The loop also visits the directories that it
	// appends, and the result leaves out the first, which belongs to pid itself.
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
