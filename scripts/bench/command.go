//go:build linux

package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// A command is a process to run.
type command struct {
	args   []string
	stdin  string     // a file; empty: no input
	answer answerFunc // nil: the output is not checked
	status int        // the expected exit status

	withChildren bool // report the anonymous memory of the largest process, counting the command and its descendants
	timesUserCPU bool // report the user CPU time of the command and its descendants, not the time that passes
}

// answering returns the command with a way to read its answer.
func (c command) answering(f answerFunc) command {
	c.answer = f
	return c
}

// reading returns the command with a file as its standard input.
func (c command) reading(file string) command {
	c.stdin = file
	return c
}

func (c command) String() string { return fmt.Sprintf("%.200s", strings.Join(c.args, " ")) }

const (
	commandTimeout = 10 * time.Minute
	memoryInterval = 25 * time.Millisecond
)

// environment returns the environment of every command. Tab gets the time for a complete answer.
func environment() []string {
	return append(os.Environ(), "LC_ALL=C", "KVSH_AUTHOR=user@host", "KVSH_TAB_TIME=1m")
}

// run runs the command. The value of the sample is the time from fork to exit, in milliseconds.
func (c command) run() (sample, error) {
	cmd := exec.Command(c.args[0], c.args[1:]...)
	cmd.Env = environment()
	if c.stdin != "" {
		f, err := os.Open(c.stdin)
		if err != nil {
			return sample{}, err
		}
		defer f.Close()
		cmd.Stdin = f
	}
	// The output goes to a file, so that no reader competes with the command for the processors.
	stdout, err := os.CreateTemp("", "kvsh-bench-out")
	if err != nil {
		return sample{}, err
	}
	defer os.Remove(stdout.Name())
	defer stdout.Close()
	var stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = stdout, &stderr
	s, err := c.wait(cmd)
	if err != nil {
		return s, fmt.Errorf("%s: %w: %.300s", c, err, &stderr)
	}
	if c.answer == nil {
		return s, nil
	}
	s.answer, err = readAnswer(stdout.Name(), c.answer)
	return s, err
}

// wait starts a process and measures it until it exits.
func (c command) wait(cmd *exec.Cmd) (sample, error) {
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return sample{}, err
	}
	exited, private := make(chan struct{}), make(chan int64)
	go func() { private <- c.watch(cmd.Process, exited) }()
	err := cmd.Wait()
	s := sample{value: millisSince(start)}
	close(exited)
	s.private = <-private
	if cmd.ProcessState.ExitCode() != c.status {
		return s, cmp.Or(err, errors.New("exit status 0"))
	}
	if c.timesUserCPU {
		s.value = cmd.ProcessState.UserTime().Seconds() * 1000
	}
	s.resident = cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss
	return s, nil
}

// watch returns the peak anonymous memory of a process in KiB, which unlike its resident memory excludes mapped files. It
// kills the process after commandTimeout.
func (c command) watch(p *os.Process, exited <-chan struct{}) (peak int64) {
	tick := time.NewTicker(memoryInterval)
	defer tick.Stop()
	timeout := time.After(commandTimeout)
	for {
		select {
		case <-exited:
			return peak
		case <-timeout:
			_ = p.Kill()
		case <-tick.C:
			peak = max(peak, c.privateMemory(strconv.Itoa(p.Pid)))
		}
	}
}

// privateMemory returns the anonymous memory of a process in KiB, or 0 if it has just exited.
func (c command) privateMemory(pid string) (size int64) {
	status, _ := os.ReadFile("/proc/" + pid + "/status")
	_, line, _ := strings.Cut(string(status), "RssAnon:")
	_, _ = fmt.Sscan(line, &size)
	if !c.withChildren {
		return size
	}
	lists, _ := filepath.Glob("/proc/" + pid + "/task/*/children")
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			size = max(size, c.privateMemory(child))
		}
	}
	return size
}

func millisSince(start time.Time) float64 { return time.Since(start).Seconds() * 1000 }

// do runs commands that prepare a row. After a failure it does nothing.
func (b *bench) do(commands ...command) {
	for _, c := range commands {
		if b.err == nil {
			_, b.err = c.run()
		}
	}
}

// output runs a command and returns what it prints.
func output(args ...string) (string, error) {
	out, err := exec.Command(args[0], args[1:]...).Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// background starts a process. stop kills it, and returns an error if it had already ended.
func (b *bench) background(args ...string) (stop func() error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if b.err == nil {
		b.err = cmd.Start()
	}
	if b.err != nil {
		return func() error { return nil }
	}
	return func() error {
		_ = cmd.Process.Kill()
		err := cmd.Wait()
		if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			return fmt.Errorf("%s ended during the measurement: %v", args[0], err)
		}
		return nil
	}
}

// listen starts a server and waits for its socket.
func (b *bench) listen(socket string, args ...string) (stop func() error) {
	stop = b.background(args...)
	b.await(func() error {
		_, err := os.Stat(socket)
		return err
	})
	return stop
}

// await waits up to ten seconds for check to succeed.
func (b *bench) await(check func() error) {
	for start := time.Now(); b.err == nil; time.Sleep(10 * time.Millisecond) {
		err := check()
		if err == nil || time.Since(start) > 10*time.Second {
			b.must(err)
			return
		}
	}
}
