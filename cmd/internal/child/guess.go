package child

import (
	"cmp"
	"slices"
	"syscall"
	"time"
)

// Only Linux shows the pipes of a process. On other systems, the keeper guesses its role from its name.

// filters are programs that may be either the logger of a script or one of its steps.
var filters = []string{"cat", "awk", "gawk", "sed", "grep", "gzip"}

// filterDelay is how long a timeout spares a filter that is probably a step. If it is a logger after all, a trap has this long to
// write its messages.
const filterDelay = 3 * time.Second

// likelyStep returns the ID of the youngest process if that is a filter, and otherwise 0. A script starts its loggers first.
func likelyStep(members []process, program int) int {
	if len(members) == 0 {
		return 0
	}
	youngest := slices.MaxFunc(members, func(a, b process) int {
		return cmp.Compare(uint(a.pid-program), uint(b.pid-program)) // unsigned, because process IDs wrap around
	})
	if !slices.Contains(filters, youngest.name) {
		return 0
	}
	return youngest.pid
}

// terminateSparedStep sends SIGTERM to the filter that a timeout has spared, if it is still running.
func (r *keptRun) terminateSparedStep() {
	for _, p := range r.members(!r.hasExited) {
		if p.pid == r.sparedStep {
			r.signal(p.pid, syscall.SIGTERM)
		}
	}
}
