package child

import (
	"os"

	"golang.org/x/sys/unix"
)

// A process is an entry of the system's process table.
type process struct {
	pid, parent    int
	group, session int
	plumbing              // its pipes, as far as the system shows them
	diesOfTerm     bool   // it is known to neither handle nor ignore SIGTERM
	name           string // the name of its executable, perhaps shortened
}

func (p process) isKvsh() bool { return p.name == "kvsh" || p.name == "kvsh-remote" }

// A tree finds the members of a run, from inside the keeper, the process that is the parent of the
// program. The members are the program and the other descendants of the keeper, except those that
// have started a session of their own, as daemons do.
//
// On Linux, a process whose parent exits becomes a child of the keeper (see adoptsOrphans). On
// other systems it becomes a child of init, so the tree has to remember the members that it has
// seen.
type tree struct {
	program     int             // the process ID of the program
	sparesNohup bool            // a descendant of the program that ignores SIGHUP is no member, nor are its descendants
	seen        map[int]process // the last result of members, if the keeper cannot adopt orphans
}

// mayHaveOrphans reports whether there may be members even though the keeper has no children.
func (t *tree) mayHaveOrphans() bool { return len(t.seen) > 0 }

// members returns the processes of the run, parents first. If the process table cannot be read, the
// result is just the program, or empty if programLives is false.
//
// Reading the table is not atomic. Still, where the keeper adopts orphans, an empty result is
// reliable: every member descends from a child of the keeper, which stays in the table until the
// keeper collects it.
func (t *tree) members(programLives bool) []process {
	table := listProcesses()
	if len(table) == 0 && programLives {
		return []process{{pid: t.program}}
	}

	keeper := os.Getpid()
	children := map[int][]process{}
	for _, p := range table {
		// A known member whose parent is not a known member may have become a child of init. Treat
		// it as a child of the keeper, so that the search below finds it.
		if t.seen[p.pid].pid != 0 && t.seen[p.parent].pid == 0 {
			p.parent = keeper
		}
		children[p.parent] = append(children[p.parent], p)
	}

	// Search breadth first from the keeper, which puts parents before their children.
	session, _ := unix.Getsid(0)
	var members []process
	byPid := map[int]process{}
	for queue := children[keeper]; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		if t.sparesNohup && p.pid != t.program && ignoresHangup(p.pid) {
			continue
		}
		queue = append(queue, children[p.pid]...)
		// The program is never a daemon: if it has started a session, that session counts too.
		if p.session == session || p.session == t.program {
			members, byPid[p.pid] = append(members, p), p
		}
	}

	if !adoptsOrphans {
		t.seen = byPid
	}
	return members
}
