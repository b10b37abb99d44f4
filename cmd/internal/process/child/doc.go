// Package child starts and stops the programs that commands such as exec, lock and work run. A
// program and its descendants are together called a run.
//
// Each program is the child of a keeper, a second kvsh process that does nothing else. On Linux the
// keeper is a subreaper, so the descendants of the program stay below it even if their parents
// exit. It can therefore tell when the last one has ended. The keeper also holds the run's lock
// file, and stops the run if kvsh is killed.
//
// Stopping follows systemd's KillMode=mixed: a signal goes to the program alone, and only SIGKILL
// goes to all processes. If a program under a lock was stopped or will be retried, the processes
// that it leaves behind get SIGTERM, so that two runs do not overlap.
//
// A timeout follows timeout(1) instead: all processes get SIGTERM at once. Processes that ignore
// SIGHUP, as under nohup, are spared unless a lock covers them. A process that starts a session of
// its own is a daemon, and is never signaled.
//
//	start.go    starts a program, in a new or reused keeper
//	run.go      waits for a program, and decides about the processes that it leaves behind
//	stop.go     stops a run after a signal, a deadline or a lost lease
//	policy.go   the reaction to each signal, and the delays before SIGTERM and SIGKILL
//	keeper.go   the main loop of the keeper process
//	keptrun.go  how a keeper signals the processes of a run
//	orphans.go  the order in which a keeper terminates what a program has left behind
//	pipes.go    tells the pipes that carry data from the pipes that carry messages
//	guess.go    guesses the roles of processes, on systems that do not show pipes
//	message.go  the protocol between kvsh and a keeper
//	tree*.go    finds the processes of a run
//	mask*.go    finds out which signals a process ignores
//	streams.go  pipes for the input and output of one program
//	shared.go   the output of programs that run concurrently
//
// # The order of signals
//
// At a timeout, kvsh suspends all processes, sends them SIGTERM and resumes them. A logger is a
// process that reads the script's own output, such as tee in exec > >(tee log). The reader of a
// pipe after 2>&1 can count as one too. A logger gets the signal last, or the program that writes
// to it would die of SIGPIPE.
//
// On Linux, a process that reads data from a pipe is stopped before its producer, so that it does
// not commit partial input. Other systems do not show pipes, so younger processes are stopped first
// there, and filters such as sed count as loggers. There, a consumer other than kvsh can still
// commit partial input if a script around it traps SIGTERM.
//
// On macOS, on FreeBSD and with cgo, Go lacks AllThreadsSyscall, so kvsh can learn of a program's
// exit before it learns of the signal to the process group that caused it. Rarely, work then
// deletes a stopped job that exited with 0.
package child
