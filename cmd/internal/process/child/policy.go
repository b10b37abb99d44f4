package child

import (
	"slices"
	"syscall"
	"time"
)

// A Policy says how a run, that is, a program and its descendants, is stopped. The table reactions
// says which signals stop it. A second SIGTERM kills all processes of the run, and a third one ends
// kvsh. At a deadline, all processes get SIGTERM. The program also gets SIGTERM if kvsh loses the
// lease of its lock on a server. The policies differ in when SIGKILL follows:
//
//	             after SIGINT  after SIGTERM or SIGHUP  after a deadline  after a lost lease
//	Ordinary     never         grace                    grace             leaseGrace
//	Patient      never         never                    grace             leaseGrace
//	Job          grace         grace                    grace             leaseGrace
//	Transparent  never         never                    grace
//
// After SIGQUIT, SIGKILL follows as it does after SIGINT.
//
// If a signal has come first, the deadline takes effect one grace period late, so that a cleanup
// that has just begun can finish.
type Policy int

const (
	Ordinary    Policy = iota
	Patient            // the program may take as long as it needs to clean up
	Job                // the program is not interactive, so Ctrl-C always means stop
	Transparent        // signals do not stop the run: every one is passed on, even a second SIGTERM
)

// grace is how long processes may take to exit after they have been told to. Tests change it.
var grace = 10 * time.Second

// leaseGrace replaces grace if a lease is no longer renewed. A store gives up on a lease 5 to 10
// seconds before it can expire, so SIGKILL normally comes while the lock is still held. Tests raise
// it.
var leaseGrace = 5 * time.Second

const (
	// settleTime is how long the processes that a stopped program leaves behind may take to end by
	// themselves, before they get SIGTERM. If the program has failed without being stopped, there
	// is no hurry, so a logger or an alert gets the whole grace period instead.
	settleTime = 2 * time.Second

	// repeatDelay is the time within which a repeated signal does not count as a second signal.
	// timeout(1) and a closing terminal send their signal twice: to kvsh and to its process group.
	repeatDelay = 500 * time.Millisecond

	// groupDelay is how long kvsh waits before it passes a signal on, in case the sender goes on to
	// signal the whole process group, as timeout(1) and systemd do. Without the delay, the program
	// would get the signal twice. No lock or result depends on this delay.
	groupDelay = 100 * time.Millisecond
)

// neverKill takes the place of the delay before SIGKILL if there is to be no SIGKILL.
const neverKill time.Duration = 0

// grace returns the delay between SIGTERM and SIGKILL, or neverKill.
func (p Policy) grace() time.Duration {
	if p == Patient || p == Transparent {
		return neverKill
	}
	return grace
}

// A reaction is what a run does about a signal to kvsh.
type reaction int

const (
	// ignore keeps the signal from the program.
	ignore reaction = iota

	// forward passes the signal on, and nothing else.
	forward

	// stop passes the signal on, and stops the run. The signal ends the context of the command too.
	stop

	// mayStop passes the signal on. The run counts as stopped only if the program then exits within
	// the grace period. After SIGQUIT, for example, nginx exits with 0, but Java prints its threads
	// and goes on.
	mayStop
)

// reactions holds the reaction to each signal under each policy. A signal that is not listed has
// the zero value, ignore. Under Job, only the signals that stop the run are passed on, because a
// job that died of another signal would count as failed. The work command also has its own use for
// SIGUSR1.
var reactions = [...][Transparent + 1]reaction{
	syscall.SIGHUP:   {Ordinary: stop, Patient: stop, Job: stop, Transparent: forward},
	syscall.SIGINT:   {Ordinary: stop, Patient: stop, Job: stop, Transparent: forward},
	syscall.SIGTERM:  {Ordinary: stop, Patient: stop, Job: stop, Transparent: forward},
	syscall.SIGQUIT:  {Ordinary: mayStop, Patient: mayStop, Job: stop, Transparent: forward},
	syscall.SIGUSR1:  {Ordinary: forward, Patient: forward, Job: ignore, Transparent: forward},
	syscall.SIGUSR2:  {Ordinary: forward, Patient: forward, Job: ignore, Transparent: forward},
	syscall.SIGALRM:  {Ordinary: forward, Patient: forward, Job: ignore, Transparent: forward},
	syscall.SIGWINCH: {Ordinary: forward, Patient: forward, Job: ignore, Transparent: forward},
}

func (p Policy) reactionTo(sig syscall.Signal) reaction { return reactions[sig][p] }

// signals returns the signals to kvsh that concern a run.
func (p Policy) signals() (signals []syscall.Signal) {
	for sig := range syscall.Signal(len(reactions)) {
		if p.reactionTo(sig) != ignore {
			signals = append(signals, sig)
		}
	}
	return signals
}

// canStop reports whether sig stops a run under some policy.
func canStop(sig syscall.Signal) bool { return slices.Contains(reactions[sig][:], stop) }
