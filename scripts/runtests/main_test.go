package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/scripts/testenv"
)

// module writes a module with the given files, and returns its directory.
func module(t *testing.T, files map[string]string) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	files["go.mod"] = "module sample\n\ngo 1.27\n"
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestSummary(t *testing.T) {
	dir := module(t, map[string]string{"a_test.go": `package a
import "testing"
func TestPass(t *testing.T) { t.Log("hidden"); t.Log("search: 3 rounds") }
func TestSkip(t *testing.T) { t.Skip("no server") }
func TestSkipToo(t *testing.T) { t.Log("hidden"); t.Skip("no server\nhidden") }
func TestFail(t *testing.T) { t.Error("shown") }
`})
	var out strings.Builder
	if err := run(&out, dir, options{stall: time.Hour}, nil); err == nil {
		t.Error("run returned no error although a test failed")
	}
	for _, want := range []string{"shown", "\nrounds: 3\nskipped: no server (2)\n1 passed, 1 failed, 2 skipped\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
	if strings.Contains(out.String(), "hidden") {
		t.Errorf("the output has the log of a test that passed:\n%s", &out)
	}
}

func TestRestSelectsWhatWasLeftOut(t *testing.T) {
	testenv.Slow(t)
	dir := module(t, map[string]string{"a_test.go": `package a
import ("flag"; "testing")
func whole(t *testing.T) { if flag.Lookup("test.run").Value.String() != "" { t.Skip("ran " + t.Name()) } }
func part(t *testing.T) { t.Parallel(); whole(t); t.Log("` + testenv.LeftOut + `") }
func TestSlow(t *testing.T) { part(t); t.SkipNow() }
func TestSlowest(t *testing.T) { whole(t) }
func TestSteps(t *testing.T) { t.Run("first", whole); t.Run("second", part) }
func TestScripts(t *testing.T) { t.Run("a+b", part); t.Run("a+bc", whole); t.Run("d", part) }
`})
	file := filepath.Join(t.TempDir(), "rest")
	var out strings.Builder
	if err := run(&out, dir, options{stall: time.Hour, restFile: file}, []string{"-short"}); err != nil {
		t.Fatalf("run = %v:\n%s", err, &out)
	}
	args, err := os.ReadFile(file)
	if err != nil || !strings.HasSuffix(string(args), "\nsample\n") {
		t.Fatalf("the rest = %q, %v, want it to end with the package", args, err)
	}
	err = run(&out, dir, options{stall: time.Hour}, strings.Fields(string(args)))
	got := strings.Join(regexp.MustCompile(`Test\S+`).FindAllString(out.String(), -1), " ")
	if want := "TestScripts/a+b TestScripts/d TestSlow TestSteps/first TestSteps/second"; err != nil || got != want {
		t.Errorf("%q ran %s, %v, want %s", args, got, err, want)
	}
}

func TestHangPrintsGoroutines(t *testing.T) {
	testenv.Slow(t)
	dir := module(t, map[string]string{"a_test.go": `package a
import ("testing"; "time")
func TestEnded(t *testing.T) {}
func TestPaused(t *testing.T) { t.Parallel() }
func TestHang(t *testing.T) { time.Sleep(time.Hour) }
`})
	// On a slow machine the signal may come before the test has begun, so try again with more time.
	for stall := time.Second; ; stall *= 4 {
		var out strings.Builder
		err := run(&out, dir, options{stall: stall}, nil)
		if err == nil || !strings.Contains(err.Error(), "sample hangs") {
			t.Fatalf("run = %v, want a hang:\n%s", err, &out)
		}
		namesOnlyTheTest := strings.Contains(err.Error(), "while running TestHang\n")
		if namesOnlyTheTest && strings.Contains(out.String(), "sample.TestHang(") {
			return
		}
		if stall > time.Minute {
			t.Fatalf("run = %v, want it to name only TestHang and to print its stack:\n%s", err, &out)
		}
	}
}

// Only a compiler in the process group of the tests holds the watchdog off.
func TestIsCompiling(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux names a process after a symbolic link")
	}
	for _, name := range []string{"compile", "link", "other"} {
		program := filepath.Join(t.TempDir(), name)
		if err := os.Symlink("/bin/sh", program); err != nil {
			t.Fatal(err)
		}
		c := exec.CommandContext(t.Context(), program, "-c", "echo; kill -STOP $$")
		c.Args[0] = "sh" // for BusyBox
		c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		started, err := c.StdoutPipe()
		if err := errors.Join(err, c.Start()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Wait() })
		_, _ = started.Read(make([]byte, 1))
		if got, want := isCompiling(c.Process.Pid), name != "other"; got != want {
			t.Errorf("isCompiling(the group of %s) = %v, want %v", name, got, want)
		}
	}
}

// The delays depend on the text of package syscall, which a new version of Go may change.
func TestDelaysFitThisGo(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the overlay is for Linux")
	}
	if err := (overlay{}).addDelays(); err != nil {
		t.Error(err)
	}
}

func TestPortable(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the overlay is for Linux")
	}
	dir := module(t, map[string]string{
		"a_linux.go": "package a\nconst file = `linux`\n",
		"a_other.go": "//go:build !linux\n\npackage a\nconst file = `other`\n",
		"a_test.go": `package a
import ("runtime"; "testing")
func TestFile(t *testing.T) {
	if file != "other" || runtime.GOOS == "linux" { t.Error(file, runtime.GOOS) }
}
`,
	})
	var out strings.Builder
	if err := run(&out, dir, options{portable: true, stall: time.Hour}, nil); err != nil || !strings.Contains(out.String(), "1 passed") {
		t.Errorf("run = %v:\n%s", err, &out)
	}
}
