package child

import (
	"slices"
	"syscall"
	"time"
)

// This file decides in which order the keeper, the process that supervises a program, sends SIGTERM
// to the processes that the program has left behind. The program and its descendants form a run,
// and are called its members. The order depends on the pipes between them:
//
//	exec > >(tee log)        tee is a logger
//	pg_dump | kvsh import    pg_dump is a producer, and kvsh is its consumer
//
//   - A consumer reads data from a producer. It goes first, or it would take the end of its input
//     for success and commit a part of the data.
//   - A logger reads messages; see logPipes. It goes last, or the process that writes to it would
//     die of SIGPIPE.
//
// A process has its turn when it gets the signal. It is then settling for settleTime, during which
// it can act on the signal before the next in order gets it. On systems that do not show pipes,
// seesPipes is false, and guess.go guesses these roles.

// An orphan is a member of a run whose parent has exited, together with its descendants. Its lists
// reads and writes include their pipes, so the whole subtree counts as one producer or consumer.
type orphan struct {
	process
	descendants []process
}

// orphansOf returns the orphans among members, which lists parents first.
func orphansOf(members []process) (orphans []*orphan) {
	// ancestor maps the ID of each member seen so far to the orphan at the root of its subtree.
	ancestor := map[int]*orphan{}
	for _, p := range members {
		o := ancestor[p.parent]
		if o == nil {
			o = &orphan{process: p}
			orphans = append(orphans, o)
		} else {
			o.descendants = append(o.descendants, p)
			o.reads = slices.Concat(o.reads, p.reads)
			o.writes = slices.Concat(o.writes, p.writes)
		}
		ancestor[p.pid] = o
	}
	return orphans
}

// terminateOrphans sends SIGTERM to the orphans whose turn has come. The keeper calls it in rounds,
// until no member is left. The children of an orphan may be the commands with which it cleans up,
// so they are normally spared until they are orphans too; targetsIn has the exceptions.
func (r *keptRun) terminateOrphans(members []process) {
	r.logs.discover(members, r.program)
	orphans := orphansOf(members)
	now := time.Now()
	r.trackLoggers(orphans, now)

	mayEndByThemselves := now.Sub(r.exitedAt) < r.patience
	if mayEndByThemselves {
		return
	}
	r.rounds++

	var due, waitingProducers []*orphan
	for _, o := range slices.Backward(orphans) {
		if r.isActiveLogger(o, now) {
			continue
		}
		if r.waitsForConsumer(o, orphans, now) {
			waitingProducers = append(waitingProducers, o)
		} else {
			due = append(due, o)
		}
	}
	r.terminateDue(due, orphans)

	// If no process is settling, the remaining producers are waiting for each other in a cycle, as
	// coprocesses do. Break the cycle by terminating them all.
	isAnySettling := slices.ContainsFunc(members, func(p process) bool { return r.isSettling(p, now) })
	if !isAnySettling {
		r.terminateDue(waitingProducers, orphans)
	}
}

// trackLoggers records when each logger among the orphans last had a writer. A logger that was
// never seen with a writer is assumed to have lost it when the program exited.
func (r *keptRun) trackLoggers(orphans []*orphan, now time.Time) {
	for _, o := range orphans {
		switch {
		case r.logsForAny(o, orphans):
			r.lastFed[o.pid] = now
		case r.logs.isLog(o.stdin) && r.lastFed[o.pid].IsZero():
			r.lastFed[o.pid] = r.exitedAt
		}
	}
}

// logsForAny reports whether o reads the messages of one of the writers.
func (r *keptRun) logsForAny(o *orphan, writers []*orphan) bool {
	for _, writer := range writers {
		if slices.ContainsFunc(o.pipesFrom(writer.plumbing), r.logs.isLog) {
			return true
		}
	}
	return false
}

// isActiveLogger reports whether o is a logger that has had a writer within the last settleTime.
func (r *keptRun) isActiveLogger(o *orphan, now time.Time) bool {
	return now.Sub(r.lastFed[o.pid]) < settleTime
}

// waitsForConsumer reports whether one of the orphans must have its turn before producer.
func (r *keptRun) waitsForConsumer(producer *orphan, orphans []*orphan, now time.Time) bool {
	for _, o := range orphans {
		hasHadItsTurn := r.wasSentTerm(o.process) && !r.isSettling(o.process, now)
		if hasHadItsTurn {
			continue
		}
		isLikelyConsumer := !seesPipes && r.mayWrapConsumer(o, producer)
		if isLikelyConsumer || r.consumes(o.process, producer) {
			return true
		}
	}
	return false
}

// consumes reports whether p reads data from producer or from its descendants.
func (r *keptRun) consumes(p process, producer *orphan) bool {
	return slices.ContainsFunc(p.pipesFrom(producer.plumbing), r.logs.isData)
}

func (r *keptRun) wasSentTerm(p process) bool { return !r.terminated[p.pid].IsZero() }

// isSettling reports whether p was sent SIGTERM within the last settleTime.
func (r *keptRun) isSettling(p process, now time.Time) bool {
	return now.Sub(r.terminated[p.pid]) < settleTime
}

// terminateDue sends SIGTERM to the due orphans that have not had it yet. They get it together,
// because they may be connected in ways that the system does not show.
func (r *keptRun) terminateDue(due, orphans []*orphan) {
	var targets []process
	for _, o := range due {
		if !r.wasSentTerm(o.process) {
			targets = append(targets, r.targetsIn(o, orphans)...)
		}
	}
	r.terminateTogether(targets)
}

// terminateTogether sends SIGTERM to processes that are listed parents first. They are suspended
// meanwhile, so that none acts on the death of another.
func (r *keptRun) terminateTogether(processes []process) {
	for _, p := range processes {
		_ = syscall.Kill(p.pid, syscall.SIGSTOP)
	}
	for _, p := range slices.Backward(processes) {
		r.terminate(p.pid)
	}
	resume(processes)
}

// targetsIn returns the processes that get SIGTERM when it is the turn of o. Normally that is o
// alone, but descendants that consume data must get the signal no later than their producer.
func (r *keptRun) targetsIn(o *orphan, orphans []*orphan) []process {
	// In the shell command "producer > >(consumer)", the consumer is a child of the producer.
	// Signal it without o, which gets its turn in the next round.
	ownConsumers := r.readersOf(o.stdout, o)
	if len(ownConsumers) > 0 && !r.wasSentTerm(ownConsumers[0]) {
		return append(r.withReaders(ownConsumers, o), o.importers()...)
	}

	// Descendants that consume the output of another orphan get the signal together with o, because
	// a shell waits for its running command before it runs a trap. For the same reason, they cannot
	// be the cleanup commands of that trap.
	consumers := r.consumersOfOthers(o, orphans)
	if len(consumers) > 0 || !seesPipes {
		consumers = append(r.withReaders(consumers, o), o.importers()...)
	}
	return append([]process{o.process}, consumers...)
}

// readersOf returns the descendants of o that read data from pipe as their stdin.
func (r *keptRun) readersOf(pipe string, o *orphan) []process {
	if pipe == noPipe || r.logs.isLog(pipe) {
		return nil
	}
	return selectProcesses(o.descendants, func(p process) bool { return p.stdin == pipe })
}

// consumersOfOthers returns the descendants of o that read data from another orphan.
func (r *keptRun) consumersOfOthers(o *orphan, orphans []*orphan) []process {
	return selectProcesses(o.descendants, func(p process) bool {
		for _, producer := range orphans {
			if producer != o && r.consumes(p, producer) {
				return true
			}
		}
		return false
	})
}

// withReaders adds to targets the descendants of o whose data would end when the targets die, such
// as psql in jq | psql.
func (r *keptRun) withReaders(targets []process, o *orphan) []process {
	// The loop also visits the targets that it appends, and so follows a pipeline to its end.
	for i := 0; i < len(targets); i++ {
		pipe := targets[i].stdout
		if o.mayKeepOpen(pipe) {
			continue
		}
		for _, reader := range r.readersOf(pipe, o) {
			isTarget := slices.ContainsFunc(targets, func(p process) bool { return p.pid == reader.pid })
			if !isTarget {
				targets = append(targets, reader)
			}
		}
	}
	return targets
}

// mayKeepOpen reports whether o or a descendant has pipe as its stdout and may survive SIGTERM. The
// reader of such a pipe need not see the end of its input when another writer dies.
func (o *orphan) mayKeepOpen(pipe string) bool {
	isSurvivingWriter := func(p process) bool { return p.stdout == pipe && !p.diesOfTerm }
	return isSurvivingWriter(o.process) || slices.ContainsFunc(o.descendants, isSurvivingWriter)
}

// importers returns the descendants of o that may be storing data in a database: a kvsh that reads
// from a pipe within o, as in jq | kvsh import, and the scripts that wrap it. Where pipes are not
// visible, it guesses from the arguments of kvsh.
func (o *orphan) importers() []process {
	if seesPipes {
		readsInnerPipe := func(p process) bool { return slices.Contains(o.writes, p.stdin) }
		return selectProcesses(o.pathsToKvsh(), readsInnerPipe)
	}
	if slices.ContainsFunc(o.descendants, process.mayStoreInput) {
		return o.pathsToKvsh()
	}
	return nil
}

// pathsToKvsh returns the descendants of o that are kvsh or an ancestor of one, parents first. It
// leaves out the children of a kvsh process, which that process stops itself.
func (o *orphan) pathsToKvsh() []process {
	isKvsh := map[int]bool{o.pid: o.isKvsh()}
	leadsToKvsh := map[int]bool{}
	// Visit children before their parents, so that leadsToKvsh propagates upward.
	for _, p := range slices.Backward(o.descendants) {
		isKvsh[p.pid] = p.isKvsh()
		if p.isKvsh() || leadsToKvsh[p.pid] {
			leadsToKvsh[p.pid] = true
			leadsToKvsh[p.parent] = true
		}
	}
	return selectProcesses(o.descendants, func(p process) bool { return leadsToKvsh[p.pid] && !isKvsh[p.parent] })
}

// terminateConsumers sends SIGTERM to the processes whose stdin carries data from producer, which
// is about to die, starting at the far end of the pipeline. A program is normally left to stop its
// own children, but one that does not handle SIGTERM dies without doing so.
func (r *keptRun) terminateConsumers(producer process, members []process) {
	// Leaving out the producer ends the recursion even if the pipes form a cycle.
	others := selectProcesses(members, func(p process) bool { return p.pid != producer.pid })
	for _, p := range others {
		if r.logs.isData(p.stdin) && slices.Contains(p.pipesFrom(producer.plumbing), p.stdin) {
			r.terminateConsumers(p, others)
			r.signal(p.pid, syscall.SIGTERM)
		}
	}
}

// selectProcesses returns a new slice with the processes that match, in their order.
func selectProcesses(all []process, matches func(process) bool) []process {
	var selected []process
	for _, p := range all {
		if matches(p) {
			selected = append(selected, p)
		}
	}
	return selected
}
