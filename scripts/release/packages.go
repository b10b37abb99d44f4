package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	summary = "Durable key-value database in a directory, driven from the shell"
	license = "MIT"

	maintainer = "The kvsh authors <root@localhost>"
	changeNote = "See CHANGELOG.md."

	description = `kvsh keeps keys and values in a directory, needs no server, and is safe to
use from many scripts at once. Every write is a durable transaction that can
be inspected and undone.`
)

// packages makes a .deb and an .rpm of the staged files for an architecture of Linux, and returns their names.
func (r *release) packages(stage, goarch string) (names []string, err error) {
	for _, format := range []string{"deb", "rpm"} {
		name := fmt.Sprintf("kvsh-%s-linux-%s.%s", r.version, goarch, format)
		if err := r.pack(stage, goarch, format, filepath.Join(r.out, name)); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		names = append(names, name)
	}
	return names, nil
}

// An object is a part of nfpm's configuration. JSON is valid YAML.
type object = map[string]any

// pack makes a package with nfpm: https://nfpm.goreleaser.com/docs/configuration/
func (r *release) pack(stage, goarch, format, to string) error {
	temp, err := os.MkdirTemp("", "kvsh-package-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	files, err := r.packageFiles(stage, format)
	if err != nil {
		return err
	}
	contents, err := r.writeContents(files, format, temp)
	if err != nil {
		return err
	}
	version := packageVersion(r.version)
	config := object{
		"name": "kvsh", "arch": goarch, "platform": "linux", "section": "database", "priority": "optional",
		"version": version, "version_schema": "none", "mtime": r.time,
		"maintainer": maintainer, "description": summary + "\n" + description, "license": license, "contents": contents,
		"rpm": object{"buildhost": "localhost", "group": "Applications/Databases"},
	}
	if format == "rpm" {
		changelog := filepath.Join(temp, "changelog.yaml")
		config["changelog"] = changelog
		entry := object{"semver": version + "-1", "date": r.time, "packager": maintainer, "changes": []object{{"note": changeNote}}}
		if err := writeJSON(changelog, []object{entry}); err != nil {
			return err
		}
	}
	configFile := filepath.Join(temp, "nfpm.yaml")
	if err := writeJSON(configFile, config); err != nil {
		return err
	}
	if to, err = filepath.Abs(to); err != nil {
		return err
	}
	// go tool would look for nfpm in the vendor folder, if there is one, and has no flag -mod.
	c := exec.Command("go", "run", "-mod=readonly", "-modfile=scripts/tools.mod", "github.com/goreleaser/nfpm/v2/cmd/nfpm",
		"package", "-f", configFile, "-p", format, "-t", to)
	c.Dir = r.root
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("nfpm: %w\n%s", err, out)
	}
	return nil
}

// writeContents writes the files into temp, and returns nfpm's list of them.
func (r *release) writeContents(files map[string][]byte, format, temp string) ([]object, error) {
	var contents []object
	ownDirs := map[string]bool{} // all other directories belong to the system
	for i, name := range slices.Sorted(maps.Keys(files)) {
		source := filepath.Join(temp, strconv.Itoa(i))
		if err := os.WriteFile(source, files[name], 0o600); err != nil {
			return nil, err
		}
		mode := 0o644
		if strings.HasPrefix(name, "/usr/bin/") {
			mode = 0o755
		}
		file := object{"src": source, "dst": name, "file_info": object{"mode": mode, "mtime": r.time}}
		if format == "rpm" && (strings.HasPrefix(name, docDir) || strings.HasPrefix(name, manDir)) {
			file["type"] = "doc"
		}
		contents = append(contents, file)
		for dir := path.Dir(name); strings.HasPrefix(dir+"/", docDir); dir = path.Dir(dir) {
			ownDirs[dir] = true
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(ownDirs)) {
		contents = append(contents, object{"dst": dir, "type": "dir", "file_info": object{"mode": 0o755, "mtime": r.time}})
	}
	return contents, nil
}

func writeJSON(name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o600)
}

// described is what git describe says of a commit after a tag: the tag, how many commits ago it was, and the commit.
var described = regexp.MustCompile(`^(.*)-(\d+)-(g[0-9a-f]+)$`)

// packageVersion turns a version of git into one that both kinds of packages order in the same way: v1.2-3-gabc into 1.2+3.gabc.
func packageVersion(version string) string {
	version, changed := strings.CutSuffix(strings.TrimPrefix(version, "v"), "-dirty")
	version = described.ReplaceAllString(version, "$1+$2.$3")
	if !regexp.MustCompile(`^\d+\.`).MatchString(version) {
		version = "0.0+" + version
	}
	if changed {
		version += ".changed"
	}
	return strings.ReplaceAll(version, "-", "~") // 1.2-rc1 comes before 1.2
}
