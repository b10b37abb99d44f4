package ospath

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// LookPath is like exec.LookPath, but finds the same program as sh if an entry of PATH has ".."
// after a symbolic link, as "$(dirname "$0")/../bin" can. exec.LookPath removes the ".." as text,
// and so searches another directory.
func LookPath(name string) (string, error) {
	if strings.Contains(name, "/") {
		return exec.LookPath(name)
	}
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		path, err := exec.LookPath(cmp.Or(dir, ".") + "/" + name)
		switch {
		case err != nil:
			continue
		case !filepath.IsAbs(path):
			return path, &exec.Error{Name: name, Err: exec.ErrDot}
		}
		return path, nil
	}
	return "", &exec.Error{Name: name, Err: exec.ErrNotFound}
}
