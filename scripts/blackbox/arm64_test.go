//go:build linux

package blackbox

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
		takeTurns(t, emulated, slices.Concat([]string{load}, fileTurns, secretTurns))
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
