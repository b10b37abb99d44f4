package child

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"kvsh/cmd/internal/process/proc"

	"golang.org/x/sys/unix"
)

// This file is the main loop of a keeper: a second kvsh process that is the parent of a program,
// and that can still stop the program if kvsh is killed. kvsh, its owner, sends it orders over a
// socket, and the keeper answers with reports; message.go lists both. A run is the program together
// with its descendants. keptRun, in keptrun.go, holds the state of a run and signals its processes.
//
// A keeper has one run at a time, which passes through these states:
//
//	idle --orderStart--> running --the program exits--> exited --no process is left--> idle
//	                     reportStarted                  reportExited                   reportEnded
//
// reportExited is sent only if processes may remain, and kvsh has not yet said what is to become of
// them. Its answer sets the leftoverPolicy of the run, or tells the keeper to exit.

// keeperFlag is the only argument of a keeper.
const keeperFlag = "--keeper"

// A keeper runs from init, for two reasons. Every executable that can start programs can then be
// its own keeper, including a test. And init runs on the main thread, which the kernel prefers for
// signals. That makes a late signal rare even in builds where proc.FlushSignals cannot rule it out.
func init() {
	if len(os.Args) != 2 || os.Args[1] != keeperFlag {
		return
	}
	owner, err := newLink(os.Stdin)
	if err != nil {
		// Stdin is not a socket, so a user has typed the flag.
		return
	}
	runKeeper(owner)
	syscall.Exit(0)
}

// A keeper does what kvsh orders, and decides by itself only if kvsh dies. The keeper and the
// program stay in the process group of kvsh, so the program keeps the terminal. Only the goroutine
// of the main loop uses a keeper.
type keeper struct {
	owner       *link
	isOwnerDead bool

	// run is nil while the keeper is idle.
	run *keptRun

	// signals receives the signals to the keeper. If a signal that stops a run arrives while the
	// keeper is idle, it waits in missedSignal for the next run. Otherwise missedSignal is
	// noSignal.
	signals      chan os.Signal
	missedSignal syscall.Signal

	// These timers are nil, and so never fire, until they are needed.
	pollTimer   <-chan time.Time // for the next look at the remaining processes
	censusTimer <-chan time.Time // for takeCensus
	filterTimer <-chan time.Time // for SIGTERM to a process that a timeout has spared at first
	killTimer   <-chan time.Time // for SIGKILL after the owner has died
}

const noSignal syscall.Signal = 0

// pollInterval is how often a keeper looks at the remaining processes. It has to poll, because no
// signal tells it when one of them starts a session of its own, and so leaves the run.
const pollInterval = 200 * time.Millisecond

// runKeeper returns when kvsh has no further use for the keeper, or when kvsh has died and the
// keeper has no process left to stop.
func runKeeper(owner *link) {
	becomeKeeper()
	k := &keeper{owner: owner, signals: make(chan os.Signal, 16)}
	// No policy reacts to more signals than Transparent, so this catches all that concern a run.
	notify(k.signals, append(Transparent.signals(), proc.BarrierSignal)...)
	childExits := make(chan os.Signal, 1)
	signal.Notify(childExits, syscall.SIGCHLD)

	orders := owner.messages
	for !k.isFinished() {
		select {
		case order, isOpen := <-orders:
			switch {
			case !isOpen:
				// The select must not take the closed channel again.
				orders = nil
				k.handleOwnerDeath()
			case order.kind == orderLeave:
				return
			case order.kind == orderStart:
				k.start(order.launch)
				k.takeCensus()
				continue
			default:
				k.obey(order)
			}
		case sig := <-k.signals:
			k.recordSignal(sig)
		case <-k.killTimer:
			k.run.killAll()
		case <-k.filterTimer:
			k.run.terminateSparedFilter()
		case <-k.censusTimer:
			k.takeCensus()
		case <-childExits:
		case <-k.pollTimer:
		}

		// Any event may have brought the run closer to its end.
		if !k.isIdle() {
			k.advance()
		}
	}
}

func (k *keeper) isIdle() bool { return k.run == nil }

// isFinished reports whether kvsh has died, and the keeper has no process left to stop.
func (k *keeper) isFinished() bool {
	if !k.isOwnerDead {
		return false
	}
	return k.isIdle() || (k.run.hasExited && !k.run.leftovers.endsThem())
}

// start starts a program, and reports the outcome to the owner. The keeper closes its copies of the
// program's streams at once, but holds the lock file until endRun.
func (k *keeper) start(l *launch) {
	streams, lockFiles := l.files[:standardFiles], l.files[standardFiles:]
	pid, err := l.forkExec()
	closeAll(streams)
	if err != nil {
		closeAll(lockFiles)
		errno, _ := errors.AsType[syscall.Errno](err)
		k.owner.send(reportNotStarted, int(errno))
		return
	}

	k.run = newKeptRun(l, pid)
	k.owner.send(reportStarted, pid)
	if k.missedSignal != noSignal {
		k.owner.send(reportSignal, int(k.missedSignal))
		k.missedSignal = noSignal
	}
}

// forkExec starts the program as a child of this process.
func (l *launch) forkExec() (pid int, err error) {
	if l.inheritsLock {
		// The program inherits a duplicate of the lock file. sh scripts redirect the descriptors up
		// to 9, which would close the file, so it gets a higher number.
		const minLockDescriptor = 20
		lockFile := l.files[standardFiles]
		duplicate, err := unix.FcntlInt(uintptr(lockFile), unix.F_DUPFD, minLockDescriptor)
		if err != nil {
			return 0, err
		}
		defer syscall.Close(duplicate)
	}
	streams := []uintptr{uintptr(l.files[0]), uintptr(l.files[1]), uintptr(l.files[2])}
	return syscall.ForkExec(l.path, l.args, &syscall.ProcAttr{Env: l.env, Files: streams, Sys: programAttributes()})
}

// obey carries out an order that concerns the current run.
func (k *keeper) obey(order message) {
	// kvsh may have sent the order before it received reportEnded.
	if k.isIdle() {
		return
	}

	run := k.run
	switch order.kind {
	case orderForward:
		k.passSignal(syscall.Signal(order.value), run.forward)
	case orderStop:
		k.passSignal(syscall.Signal(order.value), run.stop)
	case orderTimeOut:
		run.timeOut()
		if run.sparedFilter != noProcess {
			k.filterTimer = time.After(filterDelay)
		}
	case orderWait:
		run.escalate(awaitLeftovers)
	case orderCleanUp:
		run.cleanUpAfter(time.Duration(order.value) * time.Millisecond)
	case orderCleanUpAttached:
		run.spareNohup()
		run.cleanUpAfter(time.Duration(order.value) * time.Millisecond)
	case orderKill:
		run.killAll()
	}
}

// handleOwnerDeath stops the run after kvsh has died, as kvsh would after SIGTERM.
func (k *keeper) handleOwnerDeath() {
	k.isOwnerDead = true
	if k.isIdle() {
		return
	}

	run := k.run
	if !run.hasExited {
		k.passSignal(syscall.SIGTERM, run.stop)
	}
	if run.isStopped && !run.programOnly {
		run.cleanUpAfter(settleTime)
	}
	if run.killDelay > neverKill {
		k.killTimer = time.After(run.killDelay)
	}
}

// advance collects the children that have exited, and takes the next step towards the end of the
// run.
func (k *keeper) advance() {
	run := k.run
	hadExited := run.hasExited
	hasChildren := run.reap()
	justExited := run.hasExited && !hadExited

	// If a signal has ended the program, kvsh must hear of the signal before it hears of the exit.
	if justExited {
		k.catchUpOnSignals()
	}

	mayHaveProcesses := !run.hasExited || hasChildren || run.mayHaveOrphans()
	switch {
	case !mayHaveProcesses:
		k.endRun()
	case justExited && run.leftovers == undecided:
		k.owner.send(reportExited, int(run.status))
	case run.leftovers == killLeftovers, run.hasExited && run.leftovers != undecided:
		k.applyLeftoverPolicy()
	}
}

// applyLeftoverPolicy ends the run if it has no processes left. Otherwise it signals them as the
// policy demands, and arranges for the next look at them.
func (k *keeper) applyLeftoverPolicy() {
	run := k.run
	members := run.currentMembers()
	if len(members) == 0 && run.hasExited {
		k.endRun()
		return
	}

	switch run.leftovers {
	case terminateLeftovers:
		run.terminateOrphans(members)
	case killLeftovers:
		run.killTogether(members)
	}
	k.pollTimer = time.After(pollInterval)
}

// endRun closes the lock file, tells the owner that the run is over, and makes the keeper idle.
func (k *keeper) endRun() {
	closeAll(k.run.files[standardFiles:])
	k.owner.send(reportEnded, int(k.run.status))
	k.run = nil
	k.filterTimer = nil
}

// takeCensus records the processes of the run, on systems where they can no longer be found once
// their parent has exited. Reading the process table is expensive there, so the interval until the
// next census grows with the age of the run.
func (k *keeper) takeCensus() {
	if adoptsOrphans || k.isIdle() {
		k.censusTimer = nil
		return
	}
	age := time.Since(k.run.began)
	if age >= time.Second {
		// The run remembers the processes that this call finds.
		k.run.currentMembers()
	}
	k.censusTimer = time.After(min(time.Second+age/4, time.Minute))
}

// passSignal calls deliver with a signal that is meant for the program. deliver must know whether
// the whole process group has had that signal already, so the keeper first records the signals that
// it has received itself.
func (k *keeper) passSignal(sig syscall.Signal, deliver func(syscall.Signal)) {
	k.catchUpOnSignals()
	deliver(sig)
	delete(k.run.sentToGroup, sig)
}

// recordSignal handles a signal to the keeper. It was presumably sent to the whole process group,
// as by Ctrl-C, so the program has it too.
func (k *keeper) recordSignal(received os.Signal) {
	sig := received.(syscall.Signal)
	if sig == proc.BarrierSignal {
		return
	}
	if k.isIdle() {
		if canStop(sig) {
			k.missedSignal = sig
		}
		return
	}

	k.run.sentToGroup[sig] = true
	if canStop(sig) {
		k.run.isStopped = true
		k.owner.send(reportSignal, int(sig))
	}
}

// catchUpOnSignals records every signal that was sent to the keeper before the call. A signal for
// the process group is pending for the keeper by the time the program has exited because of it, but
// it takes a moment to reach the channel.
func (k *keeper) catchUpOnSignals() { proc.FlushSignals(k.passBarrier) }

// passBarrier sends proc.BarrierSignal to the keeper, and records the signals that arrive before it.
func (k *keeper) passBarrier() {
	_ = syscall.Kill(os.Getpid(), proc.BarrierSignal)
	for sig := range k.signals {
		if sig == proc.BarrierSignal {
			return
		}
		k.recordSignal(sig)
	}
}

// notify relays signals to c, except those that the process was started to ignore, as by nohup.
func notify(c chan<- os.Signal, signals ...syscall.Signal) {
	for _, sig := range signals {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

func closeAll(descriptors []int) {
	for _, fd := range descriptors {
		syscall.Close(fd)
	}
}
