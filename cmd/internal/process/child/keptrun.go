package child

import (
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// This file signals the processes of a run, inside the keeper that is their ancestor. These
// processes are the members of the run, and the members that outlive the program are its leftovers.
// orphans.go decides in which order the leftovers get SIGTERM.
//
// That order depends on the role of a process in a shell script:
//
//	exec > >(tee log)          tee is a logger: it reads the messages of the script
//	pg_dump | kvsh import      kvsh is a consumer: it reads data from a producer
//
// A consumer must get SIGTERM before it sees the end of its input, or it would commit a part of the
// data. A logger must get it last, or the script would die of SIGPIPE while it cleans up.

// A keptRun is a program and its descendants, as a keeper sees them.
type keptRun struct {
	// launch says how the program was started, and tree finds the members.
	*launch
	tree
	began time.Time

	// exitedAt and status are valid once the program has exited.
	hasExited bool
	exitedAt  time.Time
	status    syscall.WaitStatus

	// isStopped means that a signal which stops a run has reached the keeper, or that the keeper has
	// sent one.
	isStopped bool

	// leftovers is the policy for the remaining members. Under terminateLeftovers, patience is how
	// long after the exit of the program they may take to end by themselves.
	leftovers leftoverPolicy
	patience  time.Duration

	// sentToGroup is the set of signals that the keeper has received, presumably together with its
	// whole process group, and that kvsh has not yet ordered it to pass on.
	sentToGroup map[syscall.Signal]bool

	// terminated says when each process was sent SIGTERM.
	terminated map[int]time.Time

	// logs is the set of pipes that loggers read, and lastFed says when each logger last had a
	// writer.
	logs    logPipes
	lastFed map[int]time.Time

	// rounds counts the calls of terminateOrphans after patience has run out.
	rounds int

	// sparedFilter is noProcess, or the ID of a program such as sed that a timeout has spared at
	// first. Where pipes are not visible, it may be a logger or the command that hangs.
	sparedFilter int
}

// noProcess takes the place of a process ID if there is no such process.
const noProcess = 0

func newKeptRun(l *launch, pid int) *keptRun {
	return &keptRun{
		launch:      l,
		program:     pid,
		began:       time.Now(),
		sentToGroup: map[syscall.Signal]bool{},
		terminated:  map[int]time.Time{},
		logs:        logPipes{},
		lastFed:     map[int]time.Time{},
	}
}

// currentMembers returns the processes of the run, parents first.
func (r *keptRun) currentMembers() []process { return r.members(!r.hasExited) }

// reap collects the children that have exited, and reports whether there are others. If the program
// is among them, reap records its exit.
func (r *keptRun) reap() (hasChildren bool) {
	const anyChild = -1
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(anyChild, &status, syscall.WNOHANG, nil)
		switch {
		case err == syscall.EINTR:
			continue
		case err != nil:
			return false
		case pid == noProcess:
			return true
		case pid == r.program && !r.hasExited:
			r.hasExited, r.exitedAt, r.status = true, time.Now(), status
		}
	}
}

// A leftoverPolicy says what becomes of the members that outlive the program. The policies are in
// order of severity, and a run never returns to a milder one.
type leftoverPolicy int

const (
	undecided          leftoverPolicy = iota // report the exit of the program, and await an order
	awaitLeftovers                           // wait until they have ended by themselves
	terminateLeftovers                       // send them SIGTERM, and wait
	killLeftovers                            // send them SIGKILL at once, and the program too
)

// endsThem reports whether the keeper signals the leftovers under this policy.
func (p leftoverPolicy) endsThem() bool { return p >= terminateLeftovers }

// escalate sets the policy of the run, unless it has a more severe one.
func (r *keptRun) escalate(policy leftoverPolicy) { r.leftovers = max(r.leftovers, policy) }

// cleanUpAfter arranges for the leftovers to get SIGTERM once patience has passed since the program
// exited.
func (r *keptRun) cleanUpAfter(patience time.Duration) {
	r.patience = patience
	r.escalate(terminateLeftovers)
}

// killAll arranges for all members to get SIGKILL in the next call of keeper.advance.
func (r *keptRun) killAll() {
	// A program that is still running may be waiting for a process under nohup, so such processes
	// are no longer spared.
	if !r.hasExited {
		r.sparesNohup = false
	}
	r.escalate(killLeftovers)
}

// spareNohup takes the processes that ignore SIGHUP out of the run. If kvsh itself runs under nohup,
// they all ignore it, so none is spared.
func (r *keptRun) spareNohup() { r.sparesNohup = !signal.Ignored(syscall.SIGHUP) }

// forward sends the program a signal that does not stop the run.
func (r *keptRun) forward(sig syscall.Signal) {
	if r.programLacks(sig) {
		_ = syscall.Kill(r.program, sig)
	}
}

// stop sends the program a signal that stops the run. The program is normally left to stop its own
// children.
func (r *keptRun) stop(sig syscall.Signal) {
	r.isStopped = true

	// On systems where the keeper does not adopt orphans, this is the last chance to find the
	// children of the program.
	members := r.currentMembers()
	r.logs.discover(members, r.program)

	// The members that have had SIGTERM with the process group must not get it again.
	isTerm := sig == syscall.SIGTERM
	if isTerm && r.sentToGroup[sig] {
		for _, p := range members {
			if p.group == syscall.Getpgrp() {
				r.terminated[p.pid] = time.Now()
			}
		}
	}
	if !r.programLacks(sig) {
		return
	}

	// If the signal is going to kill the program outright, its consumers must get it first.
	for _, p := range members {
		if isTerm && p.pid == r.program && p.diesOfTerm {
			r.terminateConsumers(p, members)
		}
	}
	r.signal(r.program, sig)
}

// programLacks reports whether the program is running and has not received sig with the process
// group, as it has after Ctrl-C. Sending the signal again would abort the cleanup of a script.
//
// The kernel does not say whether a signal was for the group. A signal that is sent to kvsh and the
// keeper by their process IDs therefore looks the same, and is not passed on.
func (r *keptRun) programLacks(sig syscall.Signal) bool {
	group, _ := syscall.Getpgid(r.program)
	hasSignal := r.sentToGroup[sig] && group == syscall.Getpgrp()
	return !r.hasExited && !hasSignal
}

// timeOut sends SIGTERM to the whole run, as timeout(1) does, because a command has probably hung
// and its script is waiting for it. Loggers are left to terminateOrphans.
//
// The run is frozen meanwhile. So no consumer sees the end of its input before it has the signal,
// and the commands that a trap starts do not get the signal.
func (r *keptRun) timeOut() {
	r.isStopped = true
	if r.programOnly {
		r.spareNohup()
	}

	members := r.freeze()
	r.logs.discover(members, r.program)
	needed := logsOfSurvivors(members, r.program)
	for _, p := range members {
		if !p.isLogger(needed, members, r.program) {
			r.terminate(p.pid)
		}
	}
	if !seesPipes {
		r.sparedFilter = likelyStep(members, r.program)
	}
	resume(members)
}

// maxFreezeRounds ends the search for new processes if a process that cannot be suspended, as under
// sudo, keeps starting them.
const maxFreezeRounds = 10

// freeze suspends the members, including those that start meanwhile, and returns them, parents
// first.
func (r *keptRun) freeze() (frozen []process) {
	isFrozen := map[int]bool{}
	for range maxFreezeRounds {
		running := slices.DeleteFunc(r.currentMembers(), func(p process) bool { return isFrozen[p.pid] })
		if len(running) == 0 {
			break
		}
		for _, p := range running {
			isFrozen[p.pid] = true
			_ = syscall.Kill(p.pid, syscall.SIGSTOP)
		}
		frozen = append(frozen, running...)
	}
	return frozen
}

// resume continues suspended processes that are listed parents first. It begins with the children,
// or a shell with job control would find them suspended.
func resume(processes []process) {
	for _, p := range slices.Backward(processes) {
		_ = syscall.Kill(p.pid, syscall.SIGCONT)
	}
}

// killTogether sends SIGKILL to processes. It suspends them all first, so that none acts on the
// death of another.
func (r *keptRun) killTogether(processes []process) {
	for _, p := range processes {
		_ = syscall.Kill(p.pid, syscall.SIGSTOP)
	}
	for _, p := range processes {
		r.signal(p.pid, syscall.SIGKILL)
	}
}

// signal sends sig to a process, but SIGTERM only once. It also continues the process, which would
// not see the signal while it is suspended.
func (r *keptRun) signal(pid int, sig syscall.Signal) {
	if sig == syscall.SIGTERM {
		r.terminate(pid)
	} else {
		_ = syscall.Kill(pid, sig)
	}
	_ = syscall.Kill(pid, syscall.SIGCONT)
}

// terminate sends SIGTERM to a process, unless it has had that signal before.
func (r *keptRun) terminate(pid int) {
	if r.terminated[pid].IsZero() {
		r.terminated[pid] = time.Now()
		_ = syscall.Kill(pid, syscall.SIGTERM)
	}
}
