package child

import (
	"slices"
	"syscall"
	"time"
)

// plumbing describes the pipes of a process. A string identifies a pipe, and "" stands for any other file.
type plumbing struct {
	stdin, stdout, stderr string
	reads, writes         []string // on all descriptors
}

// pipesFrom returns the pipes that lead from writer to p. A pipe whose both ends p has, such as make's jobserver, leads nowhere.
func (p plumbing) pipesFrom(writer plumbing) []string {
	return slices.DeleteFunc(slices.Clone(p.reads), func(pipe string) bool {
		return !slices.Contains(writer.writes, pipe) || slices.Contains(p.writes, pipe)
	})
}

// logPipes is the set of pipes that carry messages rather than data: the stdout of the program, as after exec > >(tee log),
// the stderr of any process, and the stdout of a process that reads one of these.
type logPipes map[string]bool

func (logs logPipes) discover(members []process, program int) {
	for known := -1; known != len(logs); {
		known = len(logs)
		for _, p := range members {
			logs.add(p.stderr)
			if p.pid == program || logs[p.stdin] {
				logs.add(p.stdout)
			}
		}
	}
}

// logsOfSurvivors returns the log pipes of the program and of the processes that may outlive SIGTERM. Nobody needs the reader of
// any other pipe, and behind 2>&1 it may well be a consumer.
func logsOfSurvivors(members []process, program int) logPipes {
	members = slices.Clone(members)
	for i, p := range members {
		if p.diesOfTerm && p.pid != program {
			members[i].stderr = ""
		}
	}
	logs := logPipes{}
	logs.discover(members, program)
	return logs
}

// isLogger reports whether a timeout leaves p for last. needed is the result of logsOfSurvivors.
func (p process) isLogger(needed logPipes, members []process, program int) bool {
	switch {
	case p.pid == program, p.isKvsh(): // an import would commit its partial input
		return false
	case needed[p.stdin]:
		return true
	}
	// The program may also feed a logger through a FIFO, or through a pipe that it has set aside while it runs a redirected function.
	feedsIt := func(m process) bool { return m.pid == program && slices.Contains(m.writes, p.stdin) }
	return (p.name == "tee" || p.name == "logger") && (p.stdin == "" || slices.ContainsFunc(members, feedsIt))
}

func (logs logPipes) add(pipe string) {
	if pipe != "" {
		logs[pipe] = true
	}
}

func (logs logPipes) isLog(pipe string) bool  { return logs[pipe] }
func (logs logPipes) isData(pipe string) bool { return !logs[pipe] }

// An orphan is a member of a run whose parent has exited. Its plumbing includes the pipes of its descendants.
type orphan struct {
	process
	descendants []process
}

// orphansOf returns the orphans among members, which lists parents first.
func orphansOf(members []process) (orphans []*orphan) {
	ancestor := map[int]*orphan{}
	for _, p := range members {
		o := ancestor[p.parent]
		if o == nil {
			o = &orphan{process: p}
			orphans = append(orphans, o)
		} else {
			o.descendants = append(o.descendants, p)
			o.reads, o.writes = slices.Concat(o.reads, p.reads), slices.Concat(o.writes, p.writes)
		}
		ancestor[p.pid] = o
	}
	return orphans
}

// pathsToKvsh returns the descendants of o that are kvsh or a script around it, parents first. It leaves out the children of
// a kvsh process, which that process stops itself.
func (o *orphan) pathsToKvsh() []process {
	isKvsh := map[int]bool{o.pid: o.isKvsh()}
	leadsToKvsh := map[int]bool{}
	for _, p := range slices.Backward(o.descendants) {
		isKvsh[p.pid] = p.isKvsh()
		if p.isKvsh() || leadsToKvsh[p.pid] {
			leadsToKvsh[p.pid], leadsToKvsh[p.parent] = true, true
		}
	}
	return slices.DeleteFunc(slices.Clone(o.descendants), func(p process) bool { return !leadsToKvsh[p.pid] || isKvsh[p.parent] })
}

// terminateOrphans sends SIGTERM to the orphans whose turn has come. Their children may be the commands with which they clean
// up, so they wait until they are orphans too.
//
// A consumer goes before its producer, or it would take the end of its input for success and commit a part of the data.
// A logger goes last, or the process that writes to it would die of SIGPIPE.
func (r *keptRun) terminateOrphans(members []process) {
	r.logs.discover(members, r.program)
	orphans, now := orphansOf(members), time.Now()
	if now.Sub(r.exitedAt) >= r.patience {
		r.rounds++
	}
	var due, producers []*orphan
	for _, o := range slices.Backward(orphans) {
		if slices.ContainsFunc(orphans, func(w *orphan) bool { return slices.ContainsFunc(o.pipesFrom(w.plumbing), r.logs.isLog) }) {
			r.lastFed[o.pid] = now
		} else if r.logs[o.stdin] && r.lastFed[o.pid].IsZero() {
			r.lastFed[o.pid] = r.exitedAt
		}
		mustGoFirst := func(c *orphan) bool {
			hasHadItsTurn := !r.terminated[c.pid].IsZero() && now.Sub(r.terminated[c.pid]) >= settleTime
			isLikelyConsumer := !seesPipes && r.mayWrapConsumer(c, o)
			return !hasHadItsTurn && (isLikelyConsumer || r.consumes(c.process, o))
		}
		switch {
		case now.Sub(r.exitedAt) < r.patience, now.Sub(r.lastFed[o.pid]) < settleTime:
		case slices.ContainsFunc(orphans, mustGoFirst):
			producers = append(producers, o)
		default:
			due = append(due, o)
		}
	}
	r.terminateDue(due, orphans)
	// If no process is having its turn, the producers are waiting for each other, as coprocesses do.
	if !slices.ContainsFunc(members, func(p process) bool { return now.Sub(r.terminated[p.pid]) < settleTime }) {
		r.terminateDue(producers, orphans)
	}
}

// terminateConsumers sends SIGTERM to the processes whose stdin carries data from a producer that is about to die, starting at
// the far end of the pipeline. A program that does not handle the signal has no say about its children anyway.
func (r *keptRun) terminateConsumers(producer process, members []process) {
	others := slices.DeleteFunc(slices.Clone(members), func(p process) bool { return p.pid == producer.pid })
	for _, p := range others {
		if r.logs.isData(p.stdin) && slices.Contains(p.pipesFrom(producer.plumbing), p.stdin) {
			r.terminateConsumers(p, others)
			r.signal(p.pid, syscall.SIGTERM)
		}
	}
}

func (r *keptRun) consumes(p process, producer *orphan) bool {
	return slices.ContainsFunc(p.pipesFrom(producer.plumbing), r.logs.isData)
}

// terminateDue sends SIGTERM to those of the due orphans that have not had it. They get it together, because they may be connected
// in ways that the system does not show.
func (r *keptRun) terminateDue(due, orphans []*orphan) {
	var targets []process
	for _, o := range due {
		if r.terminated[o.pid].IsZero() {
			targets = append(targets, r.targetsIn(o, orphans)...)
		}
	}
	r.terminateTogether(targets)
}

// targetsIn returns the processes that get SIGTERM when it is the turn of o. They include the descendants that consume the output
// of another orphan, because a shell with a trap would wait for them. The commands of that trap have not started yet.
func (r *keptRun) targetsIn(o *orphan, orphans []*orphan) []process {
	// In producer > >(consumer), the consumer is a child of the producer, which then waits for the next round.
	consumers := slices.DeleteFunc(slices.Clone(o.descendants), func(p process) bool {
		return p.stdin == "" || p.stdin != o.stdout || r.logs[p.stdin]
	})
	if len(consumers) > 0 && r.terminated[consumers[0].pid].IsZero() {
		return append(r.withReaders(consumers, o), o.importers()...)
	}
	consumers = slices.DeleteFunc(slices.Clone(o.descendants), func(p process) bool {
		return !slices.ContainsFunc(orphans, func(producer *orphan) bool { return producer != o && r.consumes(p, producer) })
	})
	if len(consumers) > 0 || !seesPipes {
		consumers = append(r.withReaders(consumers, o), o.importers()...)
	}
	return append([]process{o.process}, consumers...)
}

// withReaders adds to targets the descendants of o whose data would end when the targets die, such as psql in jq | psql.
func (r *keptRun) withReaders(targets []process, o *orphan) []process {
	family := append([]process{o.process}, o.descendants...)
	for i := 0; i < len(targets); i++ {
		pipe := targets[i].stdout
		keepsItOpen := func(p process) bool { return p.stdout == pipe && !p.diesOfTerm }
		if pipe == "" || r.logs[pipe] || slices.ContainsFunc(family, keepsItOpen) {
			continue
		}
		for _, p := range o.descendants {
			if p.stdin == pipe && !slices.ContainsFunc(targets, func(t process) bool { return t.pid == p.pid }) {
				targets = append(targets, p)
			}
		}
	}
	return targets
}

// importers returns the descendants of o that may be importing its data: kvsh behind a pipe within o, as in jq | kvsh import, and
// the scripts around it. Where pipes are not visible, its arguments decide.
func (o *orphan) importers() []process {
	if seesPipes {
		return slices.DeleteFunc(o.pathsToKvsh(), func(p process) bool { return !slices.Contains(o.writes, p.stdin) })
	}
	if slices.ContainsFunc(o.descendants, process.mayStoreInput) {
		return o.pathsToKvsh()
	}
	return nil
}

// terminateTogether sends SIGTERM to processes that are listed parents first. They are suspended meanwhile, so that none acts on
// the death of another.
func (r *keptRun) terminateTogether(processes []process) {
	for _, p := range processes {
		_ = syscall.Kill(p.pid, syscall.SIGSTOP)
	}
	for _, p := range slices.Backward(processes) {
		r.terminate(p.pid)
	}
	resume(processes)
}
