// Package shell runs lines of commands, from a script or from the interactive prompt. It includes
// the dot commands, such as .open. Package tab adds completion.
//
// Runner.Run chooses between the prompt and scripts. Either way, Runner.Line runs each command.
//
//	scripts.go, script_*.go  the loop over a script, and what follows an error
//	atomic.go, contained.go  --atomic: all scripts as one transaction, with retries
//	queue.go                 consecutive writes of a script that share an fsync
//	prompt*.go, typed*.go    the prompt, and the checks of a typed line
//	pipe.go, write_search.go the program after a | at the prompt
package shell
