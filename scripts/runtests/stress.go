package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

// delaySource is added to package syscall. A system call must not grow the stack, so the functions on that path are nosplit.
const delaySource = `
// stressState is the state of a linear congruential generator. Threads race for it, which only adds randomness.
var stressState = uint64(Getpid()) * 0x9e3779b97f4a7c15

//go:nosplit
func stressRandom() int64 {
	stressState = stressState*6364136223846793005 + 1442695040888963407
	return int64(stressState >> 33)
}

//go:nosplit
func delayCall() {
	var delay Timespec
	switch {
	case stressRandom()%16384 == 0:
		delay.Sec = 5
	case stressRandom()%64 == 0:
		delay = NsecToTimespec(stressRandom() % 16e6)
	default:
		return
	}
	RawSyscall6(SYS_NANOSLEEP, uintptr(unsafe.Pointer(&delay)), 0, 0, 0, 0, 0)
}

func delayParent() {
	if stressRandom()%4 != 0 {
		Nanosleep(&Timespec{Nsec: 100e6}, nil)
	}
}
`

// addDelays changes package syscall so that narrow races become wide. After three forks in four, the child gets a head start of
// 100 ms. One system call in 64 is up to 16 ms late, and one in 16,384 stalls for five seconds.
func (o overlay) addDelays() error {
	if runtime.GOOS != "linux" {
		return errors.New("-stress works only on Linux")
	}
	goRoot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("go env GOROOT: %w", err)
	}
	for _, edit := range []struct{ file, afterLine, statement, appendix string }{
		{"syscall_linux.go", `\truntime_entersyscall\(\)`, "delayCall()", delaySource},
		{"exec_unix.go", `func forkExec\(.*{`, "defer delayParent()", ""},
	} {
		path := filepath.Join(strings.TrimSpace(string(goRoot)), "src", "syscall", edit.file)
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		line := regexp.MustCompile("(?m)^" + edit.afterLine + "$")
		if !line.Match(source) {
			return fmt.Errorf("-stress does not support this version of Go: no line of %s matches %s", path, edit.afterLine)
		}
		o[path] = line.ReplaceAllString(string(source), "$0; "+edit.statement) + edit.appendix
	}
	return nil
}
