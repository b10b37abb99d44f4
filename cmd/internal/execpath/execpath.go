// Package execpath searches PATH for a program, as env does.
//
// Package exec cleans each entry of PATH as text, so it looks in the wrong directory if ".." follows
// a symbolic link.
package execpath

import (
	"cmp"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// defaultPath is searched if PATH is not set, as by execvp(3).
const defaultPath = "/bin:/usr/bin"

// Find returns the path of a program. Like exec.LookPath, it returns the path together with
// exec.ErrDot if a relative entry of PATH has led to it. If PATH has files of that name but none is
// executable, the error is EACCES.
func Find(name string) (string, error) {
	if name == "" || strings.Contains(name, "/") {
		return exec.LookPath(name)
	}
	dirs, isSet := os.LookupEnv("PATH")
	if !isSet {
		dirs = defaultPath
	}

	cause := exec.ErrNotFound
	for dir := range strings.SplitSeq(dirs, ":") {
		// An empty entry means the current directory. filepath.Join would clean the path.
		path := cmp.Or(dir, ".") + "/" + name
		if _, err := os.Stat(path); err != nil {
			continue
		}
		if _, err := exec.LookPath(path); err != nil {
			cause = syscall.EACCES
			continue
		}
		if !strings.HasPrefix(path, "/") {
			return path, &exec.Error{Name: name, Err: exec.ErrDot}
		}
		return path, nil
	}
	return "", &exec.Error{Name: name, Err: cause}
}
