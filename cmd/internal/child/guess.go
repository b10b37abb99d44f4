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

// Only Linux shows the pipes of a process. On other systems, the keeper guesses its role from its name and its age.

// filters are programs that may be either the logger of a script or one of its steps.
var filters = []string{"cat", "awk", "gawk", "sed", "grep", "gzip"}

// filterDelay is how long a timeout spares a filter that is probably a step. If it is a logger after all, a trap has this long to
// write its messages.
const filterDelay = 3 * time.Second

// guessedRounds is for how many rounds of SIGTERM a likely producer waits. Each removes one level of scripts. Without a limit,
// parallel jobs with slow traps would be stopped one by one.
const guessedRounds = 5

// startOrder is higher for a younger process. It is unsigned, because process IDs wrap around.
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

// terminateSparedFilter sends SIGTERM to the filter that a timeout has spared, if it is still the youngest process. A younger one
// shows that a trap is running, so the script is not waiting for the filter, and may be logging through it.
func (r *keptRun) terminateSparedFilter() {
	step := likelyStep(r.currentMembers(), r.program)
	if step != noProcess && step == r.sparedFilter {
		r.signal(step, syscall.SIGTERM)
	}
}

// mayWrapConsumer reports whether script may be running a consumer of the output of producer. A shell starts a pipeline from left
// to right.
func (r *keptRun) mayWrapConsumer(script, producer *orphan) bool {
	isYounger := script.startOrder(r.program) > producer.startOrder(r.program)
	return isYounger && len(script.descendants) > 0 && r.rounds <= guessedRounds
}

// mayStoreInput reports whether p is a kvsh command that commits what it has read. Any other kvsh may be a producer.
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
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // out of reach of Ctrl-C
	out, _ := c.Output()
	return string(out)
}
