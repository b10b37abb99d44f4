//go:build unix

// Most commands end within milliseconds, so the runtime reads the number of processors once, at the
// start, and starts no goroutine to keep GOMAXPROCS up to date.
//
//go:debug updatemaxprocs=0

// Command kvsh is a durable key-value database that lives in a directory and
// is driven from the shell.
package main

import (
	"os"

	"kvsh/cmd"
)

func main() {
	os.Exit(cmd.Main(os.Args[1:]))
}
