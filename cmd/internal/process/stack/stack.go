// Package stack enlarges the stack of the main goroutine to 32 KiB, which is enough to initialize
// all packages and run a simple command. Import it for that effect only.
//
// To move a stack, the runtime looks up every function on it in tables that are spread over
// megabytes of the executable. On a deep stack, the resulting page faults take a few percent of the
// time of a get. This package imports nothing, so it is among the first to be initialized, while
// the stack is still shallow.
package stack

func init() { grow(false) }

// grow has a stack frame of 20 KiB, so calling it makes the runtime enlarge the stack. touch is
// always false: the frame has room for the array either way, but clearing the array would fault in
// its pages.
//
//go:noinline
func grow(touch bool) {
	if touch {
		var frame [20 << 10]byte
		keepOnStack(frame[:])
	}
}

// keepOnStack stops the compiler from removing an array that nothing reads.
//
//go:noinline
func keepOnStack([]byte) {}
