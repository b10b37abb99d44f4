package child

import "slices"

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

// logPipes is the set of pipes that carry messages rather than data: the stdout of the program, as
// after exec > >(tee log), the stderr of any process, and the stdout of a process that reads one of
// these.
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

// logsOfSurvivors returns the log pipes of the program and of the processes that may outlive
// SIGTERM. Nobody needs the reader of any other pipe, and behind 2>&1 it may well be a consumer.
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

// isLogger reports whether a timeout leaves p for last. needed is the result of logsOfSurvivors.
func (p process) isLogger(needed logPipes, members []process, program int) bool {
	// kvsh never counts as a logger, because an import would commit its partial input.
	if p.pid == program || p.isKvsh() {
		return false
	}
	if needed.isLog(p.stdin) {
		return true
	}

	// The program may also feed a logger through a FIFO, or through a pipe that it has set aside
	// while it runs a redirected function.
	if p.name != "tee" && p.name != "logger" {
		return false
	}
	isFeedingProgram := func(m process) bool { return m.pid == program && slices.Contains(m.writes, p.stdin) }
	return p.stdin == noPipe || slices.ContainsFunc(members, isFeedingProgram)
}
