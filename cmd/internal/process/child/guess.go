package child

import (
	"cmp"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// When a keeper (the process that supervises a program) stops a script, it signals the consumers of
// a pipeline first and the loggers last; see orphans.go. Only Linux shows which pipes a process has
// open. On other systems, the keeper guesses these roles from the name and the age of a process.
//
// The hard case is a filter, which may have either of two roles:
//
//	exec > >(sed 's/^/job: /')   a logger, which must stay for the messages of the script's trap
//	sed -f fix.sed big.txt       a step, which the script waits for before it runs its trap
//
// A timeout at first spares all filters, as loggers. If the youngest process is a filter, it is
// probably the step that hangs, and terminateSparedFilter looks at it again after filterDelay.

// filters are programs that may be either the logger of a script or one of its steps.
var filters = []string{"cat", "awk", "gawk", "sed", "grep", "gzip"}

// filterDelay is how long a timeout spares a filter that is probably a step. If the filter is a
// logger after all, the script's trap has this long to write its messages.
const filterDelay = 3 * time.Second

// guessedRounds limits the rounds of terminateOrphans in which a likely producer waits for a
// younger script; see mayWrapConsumer. Each round removes one level of nested scripts. Without a
// limit, parallel jobs with slow traps would be stopped one by one.
const guessedRounds = 5

// startOrder estimates when p started: the result is higher for a younger process. It is the
// distance from program, the process ID of the run's first process. It is unsigned, so that a
// process whose ID has wrapped around counts as younger.
func (p process) startOrder(program int) uint { return uint(p.pid - program) }

// likelyStep returns the ID of the youngest process if that is a filter, and otherwise noProcess. A
// script starts its loggers first.
func likelyStep(members []process, program int) int {
	if len(members) == 0 {
		return noProcess
	}
	youngest := slices.MaxFunc(members, func(a, b process) int {
		return cmp.Compare(a.startOrder(program), b.startOrder(program))
	})
	if !slices.Contains(filters, youngest.name) {
		return noProcess
	}
	return youngest.pid
}

// terminateSparedFilter sends SIGTERM to the filter that a timeout has spared, if it is still the
// youngest process. A younger process shows that a trap is running. The script is then not waiting
// for the filter, and may be logging through it.
func (r *keptRun) terminateSparedFilter() {
	step := likelyStep(r.currentMembers(), r.program)
	if step != noProcess && step == r.sparedFilter {
		r.signal(step, syscall.SIGTERM)
	}
}

// mayWrapConsumer reports whether script may be running a command that consumes the output of
// producer. A shell starts a pipeline from left to right, so a consumer is younger than its
// producer.
func (r *keptRun) mayWrapConsumer(script, producer *orphan) bool {
	isYounger := script.startOrder(r.program) > producer.startOrder(r.program)
	return isYounger && len(script.descendants) > 0 && r.rounds <= guessedRounds
}

// mayStoreInput reports whether the arguments of p suggest a kvsh command that commits what it has
// read, and so is a consumer. Any other kvsh may be a producer.
func (p process) mayStoreInput() bool {
	if !p.isKvsh() {
		return false
	}
	args := strings.Fields(ps("-ww", "-o", "args=", "-p", strconv.Itoa(p.pid)))
	return slices.ContainsFunc([]string{"import", "set", "put", "--atomic"}, func(word string) bool { return slices.Contains(args, word) })
}

// ps returns the output of ps(1), which is empty if it fails.
func ps(args ...string) string {
	c := exec.Command("/bin/ps", args...)
	// A process group of its own keeps Ctrl-C from killing ps.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, _ := c.Output()
	return string(out)
}
