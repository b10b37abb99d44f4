//go:build !linux

package proc

import "syscall"

// noteSignals returns nil: package os/signal has to do it.
func noteSignals([]syscall.Signal) func() syscall.Signal { return nil }

func unnote(syscall.Signal) {}
