package main

import (
	"go/build"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var buildConstraint = regexp.MustCompile(`(?m)^//go:build .*$`)

// addPortableCode makes a build on Linux use the files below root that a build for
// FreeBSD would use. The code sees "freebsd" in place of runtime.GOOS.
func (o overlay) addPortableCode(root string) error {
	root, err := filepath.Abs(root)
	if err != nil {
		return err
	}
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".go" {
			return err
		}
		name := filepath.ToSlash(strings.TrimPrefix(path, root+string(filepath.Separator)))
		top, _, _ := strings.Cut(name, "/")
		isProduct := top != "scripts" && top != "vendor" && !strings.Contains(name, "/testdata/")
		if !isProduct || needsBSDKernel(path) {
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		onLinux, onFreeBSD := builtFor("linux", path), builtFor("freebsd", path)
		if !onFreeBSD {
			if onLinux {
				o[path] = "" // deletes the file
			}
			return nil
		}
		text := strings.ReplaceAll(string(source), "runtime.GOOS", `("freebsd" + runtime.GOOS[:0])`) // keeps the import in use
		if !onLinux {
			text = buildConstraint.ReplaceAllString(text, "")
		}
		if text != string(source) {
			o[path] = text
		}
		return nil
	})
}

// needsBSDKernel reports whether path is NAME_SYSTEM.go and there is a NAME_bsd.go
// beside it. That file makes system calls that Linux does not have, so the
// overlay leaves the whole group as it is.
func needsBSDKernel(path string) bool {
	dir, file := filepath.Split(path)
	name, _, _ := strings.Cut(file, "_")
	_, err := os.Stat(filepath.Join(dir, name+"_bsd.go"))
	return err == nil
}

func builtFor(goos, path string) bool {
	context := build.Default
	context.GOOS = goos
	match, err := context.MatchFile(filepath.Split(path))
	return match && err == nil
}
