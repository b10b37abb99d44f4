package child

import "slices"

// Before a run (a program and its descendants) is stopped, its pipes are divided into two classes:
//
//	exec > >(tee log)        a log pipe, which carries messages; tee is a logger
//	pg_dump | kvsh import    a data pipe; kvsh is a consumer
//
// A logger gets SIGTERM last, so that the script can still write while it cleans up. A consumer
// gets it first, so that it does not commit partial input. orphans.go applies this order. In the
// functions below, members are the processes of the run, and program is the process ID of the
// program.

// plumbing describes the pipes of a process. Each string identifies a pipe, or is noPipe.
type plumbing struct {
	stdin, stdout, stderr string

	// reads and writes list the pipes on all descriptors, including the three above.
	reads, writes []string
}

// noPipe stands for any file that is not known to be a pipe.
const noPipe = ""

// pipesFrom returns the pipes that lead from writer to p. A pipe does not count if p has both of
// its ends, as with make's jobserver.
func (p plumbing) pipesFrom(writer plumbing) []string {
	var pipes []string
	for _, pipe := range p.reads {
		if slices.Contains(writer.writes, pipe) && !slices.Contains(p.writes, pipe) {
			pipes = append(pipes, pipe)
		}
	}
	return pipes
}

// logPipes is the set of pipes that carry messages rather than data. These are the stdout of the
// program, as after exec > >(tee log), the stderr of any process, and the stdout of a process whose
// stdin is a log pipe.
type logPipes map[string]bool

func (logs logPipes) isLog(pipe string) bool { return logs[pipe] }

func (logs logPipes) isData(pipe string) bool { return !logs[pipe] }

func (logs logPipes) add(pipe string) {
	if pipe != noPipe {
		logs[pipe] = true
	}
}

// discover adds the log pipes of members to the set. One log pipe can lead to another, so it
// repeats until the set stops growing.
func (logs logPipes) discover(members []process, program int) {
	for {
		known := len(logs)
		for _, p := range members {
			logs.add(p.stderr)
			if p.pid == program || logs.isLog(p.stdin) {
				logs.add(p.stdout)
			}
		}
		if len(logs) == known {
			return
		}
	}
}

// logsOfSurvivors returns the log pipes that are still needed after SIGTERM has gone to all
// members. It ignores the stderr of a process that the signal kills outright, except for the
// program. Nobody needs the reader of such a pipe, and after 2>&1 that reader may well be a
// consumer.
func logsOfSurvivors(members []process, program int) logPipes {
	members = slices.Clone(members)
	for i, p := range members {
		if p.diesOfTerm && p.pid != program {
			members[i].stderr = noPipe
		}
	}
	logs := logPipes{}
	logs.discover(members, program)
	return logs
}

// isLogger reports whether p counts as a logger, which a timeout signals last. needed is the result
// of logsOfSurvivors.
func (p process) isLogger(needed logPipes, members []process, program int) bool {
	// kvsh never counts as a logger, because an import would commit its partial input.
	if p.pid == program || p.isKvsh() {
		return false
	}
	if needed.isLog(p.stdin) {
		return true
	}

	// Well-known loggers are also recognized by name. The program may feed them through a FIFO,
	// which shows up as noPipe, or through a pipe that it has moved to another descriptor while it
	// runs a redirected function.
	if p.name != "tee" && p.name != "logger" {
		return false
	}
	isFeedingProgram := func(m process) bool { return m.pid == program && slices.Contains(m.writes, p.stdin) }
	return p.stdin == noPipe || slices.ContainsFunc(members, isFeedingProgram)
}
