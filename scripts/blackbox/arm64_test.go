//go:build linux

package blackbox

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

var arm64Binary = flag.String("arm64", "", "absolute path of a program for arm64, to test under qemu")

// fileTurns write every kind of file, and have the other program read it.
var fileTurns = []string{
	"kvsh mset a 1 b 2 && kvsh --cf family set c 3 && kvsh set --expires-at 2100-01-01 later x",
	"kvsh del a && other undo && kvsh incr b",
	"kvsh compact",
	"kvsh snapshot save --history s.kvs && other restored.kv restore s.kvs",
	`test "$(kvsh hash --at 2)" = "$(other restored.kv hash --at 2)"`,
	"kvsh send | other replica.kv receive",
	`test "$(kvsh hash)" = "$(other replica.kv hash)"`,
	"kvsh sync --create --once usb.kv && other usb.kv set d 1 && other sync --once usb.kv && kvsh exists d",
	`printf %s token | kvsh set --secret s && test "$(other get s)" = token`,
	"kvsh snapshot save --encrypt-to self s.kvs.age && other opened.kv restore s.kvs.age",
}

// TestARM64 runs the program for arm64 under qemu. No test here lets it start another program, as
// lock does. It would have to execute itself, which needs binfmt_misc to be set up for qemu.
func TestARM64(t *testing.T) {
	testenv.Slow(t)
	if *arm64Binary == "" {
		t.Skip("left to make arm64")
	}
	emulated := filepath.Join(t.TempDir(), "kvsh")
	script := fmt.Sprintf("#!/bin/sh\nexec '%s' '%s' \"$@\"\n", testenv.Need(t, "qemu-aarch64"), *arm64Binary)
	if err := os.WriteFile(emulated, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}

	t.Run("turns", func(t *testing.T) {
		records := filepath.Join(t.TempDir(), "records.jsonl")
		if err := os.WriteFile(records, []byte(jsonl(t, plainRecords(search.Rand(t), beyondSamples))), 0o600); err != nil {
			t.Fatal(err)
		}
		load := fmt.Sprintf("kvsh import '%s'", records)
		takeTurns(t, emulated, append([]string{load}, fileTurns...))
	})

	t.Run("alone", func(t *testing.T) {
		const tests = "^Test(SetAndGetAreExact|FormatsGiveBackWhatTheyTook|IncrIsCountedOnce|KillEightWriters)$"
		out, err := exec.CommandContext(t.Context(), os.Args[0], "-kvsh", emulated, "-test.v", "-test.short", "-test.run", tests).CombinedOutput()
		t.Logf("%s", out)
		if err != nil {
			t.Errorf("under qemu: %v", err)
		}
	})
}

// takeTurns runs the lines alternately with this program and another one, once in each order.
func takeTurns(t *testing.T, otherProgram string, turns []string) {
	bins := [2]string{t.TempDir(), t.TempDir()}
	for i, bin := range bins {
		names := []string{"kvsh", "other"}
		for j, p := range []string{program, otherProgram} {
			if err := os.Symlink(p, filepath.Join(bin, names[(i+j)%2])); err != nil {
				t.Fatal(err)
			}
		}
	}
	for begins := range bins {
		dir := testenv.MemoryDir(t)
		for i, line := range turns {
			run := func(line string) result {
				c := exec.CommandContext(t.Context(), "sh", "-c", line)
				c.Dir = dir
				c.Env = append(environment(dir), "KVSH_DB=test.kv", "PATH="+bins[(begins+i)%2]+":"+os.Getenv("PATH"))
				return finish(t, c, "")
			}
			if r := run(line); r.code != 0 {
				t.Fatalf("%s: exit %d\nstderr: %s", line, r.code, r.stderr)
			}
			const state = "hash && $0 list -v && $0 -q log --raw | cut -f 1 && $0 -q check >check"
			one, other := run("sh -c 'kvsh "+state+"' kvsh"), run("sh -c 'other "+state+"' other")
			if one != other || one.code != 0 {
				t.Fatalf("after %s, one program finds %+v, the other one %+v", line, one, other)
			}
		}
	}
}
