//go:build linux

package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// A binary is a kvsh under test.
type binary struct {
	name   string // of its column
	path   string
	source string // the program that was installed; empty for a build of the source tree
	hash   string // of its contents; names the databases that it has made
}

// command returns a kvsh command on a database.
func (k *binary) command(database string, words ...string) command {
	return command{args: append([]string{k.path, database}, words...)}
}

// maker returns the binary that makes the cached databases for k. Two databases with the same
// contents can differ by half in the time of a read, so -same-data compares builds on one.
func (b *bench) maker(k *binary) *binary {
	if b.sameData {
		return b.binaries[0]
	}
	return k
}

// installAll installs the binaries named by arguments of the form [NAME=]PATH, or a build of the source tree.
func (b *bench) installAll(args []string) error {
	if err := os.Mkdir(b.bin, 0o700); err != nil {
		return err
	}
	isBuilt := len(args) == 0
	if isBuilt {
		args = []string{"kvsh=" + b.build(".", ".", "kvsh")}
	}
	for i, arg := range args {
		name, source, ok := strings.Cut(arg, "=")
		if !ok {
			name, source = arg, arg
		}
		k := &binary{name: name, path: filepath.Join(b.bin, fmt.Sprint(i), "kvsh")}
		if !isBuilt {
			k.source = source
		}
		b.must(os.Mkdir(filepath.Dir(k.path), 0o700))
		k.hash = b.install(source, k.path)
		b.binaries = append(b.binaries, k)
	}
	return b.err
}

// installRemote puts the matching kvsh-remote beside a binary.
func (b *bench) installRemote(k *binary) {
	source := filepath.Join(filepath.Dir(k.source), "kvsh-remote")
	if k.source == "" {
		source = b.build(".", "./cmd/kvsh-remote", "kvsh-remote")
	}
	b.install(source, k.path+"-remote")
}

// install copies a program as "make install" does, and returns a hash of it. The way in which a file was written decides how
// fast the kernel maps it, which can change the time of a get by a third.
func (b *bench) install(source, target string) (hash string) {
	data, err := os.ReadFile(source)
	b.must(err)
	b.do(command{args: []string{"install", "-m", "755", source, target}})
	return fmt.Sprintf("%.6x", sha256.Sum256(data))
}

// build compiles a package of the module in dir as a release would, and returns the path of the program.
func (b *bench) build(dir, pkg, name string) string {
	target, err := filepath.Abs(filepath.Join(b.bin, name))
	b.must(err)
	if _, err := os.Stat(target); err == nil {
		return target
	}
	cmd := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -w", "-o", target+".linked", pkg)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		b.must(errors.Join(fmt.Errorf("build %s: %w", pkg, err), errors.New(string(out))))
	}
	b.install(target+".linked", target)
	return target
}

// versions describes the machine and the peers that are installed.
func (b *bench) versions() string {
	parts := []string{fmt.Sprint(runtime.NumCPU(), " cores")}
	if b.noPeers {
		return parts[0]
	}
	for _, peer := range []struct {
		name string
		word int // of the output of --version
	}{{"sqlite3", 0}, {"duckdb", 0}, {"grep", 3}} {
		out, _ := output(peer.name, "--version")
		if words := strings.Fields(out); len(words) > peer.word {
			parts = append(parts, peer.name+" "+words[peer.word])
		}
	}
	return strings.Join(parts, ", ")
}
