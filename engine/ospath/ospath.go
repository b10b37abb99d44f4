// Package ospath joins and splits paths without changing where they lead.
//
// Package filepath removes NAME/.. as text. But if NAME is a symbolic link, the kernel goes to the
// parent of the link's target. For example, if link points to /srv/data:
//
//	filepath.Clean("link/../a.kv")   a.kv
//	ospath.Clean("link/../a.kv")     /srv/a.kv, which is the file that the kernel opens
//
// A program that mixes the two rules inspects one directory and then writes to another. So kvsh
// uses this package in place of filepath's Abs, Clean, Dir and Join, which scripts/arch enforces.
// LookPath searches PATH by the same rule.
//
// Other programs should not use this package.
package ospath

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Clean is like filepath.Clean, but its result names the same file as path. It resolves a link only
// if that is necessary, so that messages keep the user's spelling.
func Clean(path string) string {
	if !strings.Contains(path, "/..") {
		return filepath.Clean(path)
	}

	// Rebuild the path element by element. Before ".." removes a link that leads out of its own
	// directory, replace the link by its target.
	clean := "."
	if filepath.IsAbs(path) {
		clean = "/"
	}
	for name := range strings.SplitSeq(path, "/") {
		if name == ".." && isLinkToElsewhere(clean) {
			if target, err := filepath.EvalSymlinks(clean); err == nil {
				clean = target
			}
		}
		clean = filepath.Join(clean, name)
	}
	return clean
}

// isLinkToElsewhere reports whether the clean path is a symbolic link whose target is a directory
// with a different parent than the link. For such a link, path/.. cannot be simplified as text.
func isLinkToElsewhere(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode()&os.ModeSymlink == 0 {
		return false
	}
	targetParent, err := os.Stat(path + "/..")
	if err != nil {
		return false
	}
	linkParent, err := os.Stat(filepath.Dir(path))
	return err != nil || !os.SameFile(targetParent, linkParent)
}

// Join is like filepath.Join, but cleans its result with Clean.
func Join(names ...string) string {
	first := slices.IndexFunc(names, func(name string) bool { return name != "" })
	if first < 0 {
		return ""
	}
	return Clean(strings.Join(names[first:], "/"))
}

// Abs is like filepath.Abs, but cleans its result with Clean.
func Abs(path string) (string, error) {
	if filepath.IsAbs(path) {
		return Clean(path), nil
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	return Join(dir, path), nil
}

// Dir is like filepath.Dir, but cleans its result with Clean.
func Dir(path string) string {
	dir, _ := filepath.Split(path)
	return Clean(dir)
}

// Parent returns the directory that contains path. Unlike Dir, it allows for a path that ends in a
// slash, "." or "..". If path is a link, the result is the directory that holds the link, and not
// the one that holds its target.
func Parent(path string) string { return filepath.Join(Clean(path), "..") }

// Named is like Clean, but its result ends in the name of the directory instead of "." or "..",
// unless the path cannot be resolved. Use it to derive the name of a sibling.
func Named(path string) string {
	path = Clean(path)
	name := filepath.Base(path)
	if name != "." && name != ".." {
		return path
	}

	absolute, err := Abs(path)
	if err != nil {
		return path
	}
	named, err := filepath.EvalSymlinks(absolute)
	if err != nil {
		return path
	}
	return named
}

// Label returns the absolute name under which backups and sync partners record a database. Do not
// open it: if path begins with ".." and the working directory was reached through a link, Label
// removes the ".." as text, unlike Abs. That must not change, because existing records have to
// match.
func Label(path string) (string, error) { return filepath.Abs(Clean(path)) }

// Lexical cleans a path as text. It is for the default locations below HOME and the XDG
// directories, where files must stay in the place that earlier releases gave them.
func Lexical(path string) string { return filepath.Clean(path) }

// ResolveLinks resolves the symbolic links in a path. The path of a database or a snapshot may be
// a link, but links inside a database are not followed.
func ResolveLinks(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	// The path may belong to another vfs.FS. If it is missing, opening it will return the error.
	return path
}
