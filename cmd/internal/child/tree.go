package child

import (
	"os"

	"golang.org/x/sys/unix"
)

// A process is an entry of the system's process table.
type process struct {
	pid, parent    int
	group, session int
	plumbing              // what the system reveals about its pipes
	diesOfTerm     bool   // it is known to neither handle nor ignore SIGTERM
	name           string // of its executable, perhaps shortened
}

func (p process) isKvsh() bool { return p.name == "kvsh" || p.name == "kvsh-remote" }

// A tree finds the processes of a run. These are the program and the other descendants of the keeper, except those that have
// started a session of their own, as daemons do.
type tree struct {
	program     int
	sparesNohup bool            // a descendant of the program that ignores SIGHUP is no member, nor are its descendants
	seen        map[int]process // the last result of members, if the keeper cannot adopt orphans
}

// mayHaveOrphans reports whether there may be members even though the keeper has no children.
func (t *tree) mayHaveOrphans() bool { return len(t.seen) > 0 }

// members returns the processes of the run, parents first. If the process table cannot be read, it knows only the program.
//
// Reading the table is not atomic. Still, where the keeper adopts orphans, an empty result is reliable: every member
// descends from a child of the keeper, which stays in the table until the keeper collects it.
func (t *tree) members(programLives bool) []process {
	table := listProcesses()
	if len(table) == 0 && programLives {
		return []process{{pid: t.program}}
	}

	keeper := os.Getpid()
	children := map[int][]process{}
	for _, p := range table {
		if t.seen[p.pid].pid != 0 && t.seen[p.parent].pid == 0 {
			p.parent = keeper // it may have become a child of init
		}
		children[p.parent] = append(children[p.parent], p)
	}

	session, _ := unix.Getsid(0)
	var members []process
	byPid := map[int]process{}
	for queue := children[keeper]; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		if t.sparesNohup && p.pid != t.program && ignoresHangup(p.pid) {
			continue
		}
		queue = append(queue, children[p.pid]...)
		if p.session == session || p.session == t.program { // the program itself is never a daemon
			members, byPid[p.pid] = append(members, p), p
		}
	}

	if !adoptsOrphans {
		t.seen = byPid
	}
	return members
}
