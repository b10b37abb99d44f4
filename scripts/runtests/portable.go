package main

import (
	"encoding/json"
	"fmt"
	"go/build"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var buildConstraint = regexp.MustCompile(`(?m)^//go:build .*$`)

// writePortableOverlay writes an overlay for go build into temp and returns its
// path. With it, a build on Linux uses the files that a build for FreeBSD would
// use, and the code sees "freebsd" in place of runtime.GOOS.
func writePortableOverlay(root, temp string) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".go" {
			return err
		}
		name := filepath.ToSlash(strings.TrimPrefix(path, root+string(filepath.Separator)))
		if strings.HasPrefix(name, "scripts/") || strings.Contains(name, "/testdata/") || needsBSDKernel(path) {
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		onLinux, onFreeBSD := builtFor("linux", path), builtFor("freebsd", path)
		if !onFreeBSD {
			if onLinux {
				replace[path] = "" // deletes the file
			}
			return nil
		}
		text := strings.ReplaceAll(string(source), "runtime.GOOS", `("freebsd" + runtime.GOOS[:0])`) // keeps the import in use
		if !onLinux {
			text = buildConstraint.ReplaceAllString(text, "")
		}
		if text == string(source) {
			return nil
		}
		replace[path] = filepath.Join(temp, fmt.Sprint(len(replace), ".go"))
		return os.WriteFile(replace[path], []byte(text), 0o600)
	})
	if err != nil {
		return "", err
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(temp, "overlay.json")
	return overlay, os.WriteFile(overlay, list, 0o600)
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
