package lawtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/testenv"
)

// A play takes each generated step through these stages:
//
//	prepare    write its input files, and fill in the revisions and snapshots that it names
//	rehearse   run it with --dry-run
//	execute    run it, and read both databases back
//	checkLaws  give the outcome, an event, to the laws in laws.go
//	remember   record the new states, for later steps and laws that refer to the past

// A play runs steps in one world (a directory with two databases), and remembers what the laws need
// to know about the past.
type play struct {
	*world
	databases   [2]database
	isReference bool // the play only provides the data that another one must match, so no laws are checked

	flags []string // global flags for each step
	last  *event   // nil if the last step was skipped

	isUndoPastTrim bool // the last step was an undo 2 that exited with 1 after the history was trimmed
}

// A database is what a play knows about one of its databases.
type database struct {
	now       state
	past      []pastState   // since it was last replaced, oldest first
	trimmedTo int           // the revision before which compact may have removed the history
	forgotten map[name]bool // keys whose past has been erased

	snapshot      string // the path of the newest snapshot, or ""
	snapshotState state
}

type pastState struct {
	state
	step int // the ID of the step that led to it
}

// plays numbers the databases on a server.
var plays atomic.Int64

// newPlay returns a play in a new world, whose two databases each have one key. If server is not
// empty, the databases are on that server.
func newPlay(t *testing.T, program Program, server string) *play {
	p := &play{world: &world{
		t: t, program: program, dir: testenv.MemoryDir(t), home: t.TempDir(),
		plain: map[string]string{}, transcript: new([]string),
	}}
	if server != "" {
		p.server = fmt.Sprintf("%s/laws%d", server, plays.Add(1))
	}
	p.invoke(invocation{args: words("-d", "mem:", "set", "--secret", "k"), stdin: "creates the identity"})
	for db := range p.databases {
		if r := p.run(p.path(db), "set", "first", "1"); r.status != 0 {
			t.Fatalf("set = %d: %s", r.status, r.errs)
		}
		if server == "" {
			p.run(p.path(db), "config", "fsync", "never")
		}
		now := p.read(p.path(db))
		p.databases[db] = database{now: now, past: []pastState{{now, 0}}, forgotten: map[name]bool{}}
	}
	return p
}

// An event is a step that has just run.
type event struct {
	*play
	step  step
	db    *database
	words []string   // the words of all its commands
	name  string     // the name of its command, or "" if it has several
	r     *rand.Rand // the source of the running law's random choices

	before, after state
	peerBefore    state
	result        result
	earlier       *world // a copy of the world before the step; nil on a server

	dry, drySeen result // the results of a dry run just before the step, in a pipe and on a terminal
	dryWrote     bool   // a dry run has changed the revision or a file
}

// step runs a step, and returns the first violation of a law.
func (p *play) step(s step) error {
	s, ok := p.prepare(s)
	if !ok {
		p.last = nil
		return nil
	}

	db := &p.databases[s.db]
	e := &event{play: p, step: s, db: db, words: slices.Concat(s.commands...), before: db.now, peerBefore: p.databases[1-s.db].now}
	if len(s.commands) == 1 {
		e.name = e.words[0]
	}
	if !p.isReference {
		e.rehearse()
	}
	if !p.isReference && p.server == "" {
		e.earlier = p.clone()
		defer e.earlier.remove()
	}

	p.last = e
	e.result = p.execute(&s, s.form, invocation{}, p.flags...)
	e.awaitExpiry()
	for i := range p.databases {
		p.databases[i].now = p.read(p.path(i))
	}
	e.after = db.now
	if e.name == "forget" && e.result.status == 0 {
		db.forgotten[name{s.family, e.words[len(e.words)-1]}] = true
	}

	if err := e.checkLaws(); err != nil {
		return err
	}
	e.remember()
	return nil
}

// prepare writes the files of a step, and fills in its placeholders {rev:N} and {snapshot}. ok is
// false if the step restores a snapshot, and none has been saved.
func (p *play) prepare(s step) (_ step, ok bool) {
	for name, content := range s.files {
		if err := os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600); err != nil {
			p.t.Fatal(err)
		}
		*p.transcript = append(*p.transcript, fmt.Sprintf("# %s holds %q", name, content))
	}

	db := &p.databases[s.db]
	// Only the first command can have these placeholders. Any others are plain writes of keys.
	first := slices.Clone(s.commands[0])
	for i, word := range first {
		var id int
		if _, err := fmt.Sscanf(word, "{rev:%d}", &id); err == nil {
			first[i] = strconv.Itoa(db.stateAfter(id).rev)
		}
		if word == "{snapshot}" {
			first[i] = db.snapshot
		}
	}
	s.commands = append([][]string{first}, s.commands[1:]...)
	return s, db.snapshot != "" || first[0] != "restore" || first[2] != ""
}

// stateAfter returns the state after a step, or else the oldest one that is known.
func (db *database) stateAfter(step int) state {
	found := db.past[0]
	for _, past := range db.past {
		if past.step <= step {
			found = past
		}
	}
	return found.state
}

// rehearse runs the step with --dry-run, and notes whether that has written anything. It leaves
// these runs out of the transcript.
func (e *event) rehearse() {
	files, shown := e.files(e.dir, e.home), len(*e.transcript)
	e.dry = e.execute(&e.step, e.step.form, invocation{}, "--dry-run")
	// try prints its preview in a pipe too, so it needs no second run on a terminal.
	if e.step.form != underTry {
		e.drySeen = e.execute(&e.step, e.step.form, invocation{onTerminal: true}, "--dry-run")
	} else {
		e.drySeen = e.dry
	}
	*e.transcript = (*e.transcript)[:shown]
	now := e.read(e.path(e.step.db))
	e.dryWrote = now.rev != e.before.rev || fmt.Sprint(files) != fmt.Sprint(e.files(e.dir, e.home))
}

// awaitExpiry waits until a key with the shortest TTL is certain to have expired.
func (e *event) awaitExpiry() {
	if e.has(expiredSoon) {
		time.Sleep(3 * time.Millisecond)
	}
}

// checkLaws returns the first violation of a law. Each law gets random numbers that depend only on
// the step and the law, so its choices stay the same while a session is shrunk.
func (e *event) checkLaws() error {
	for i, law := range laws {
		e.r = rand.New(rand.NewPCG(e.step.seed, uint64(i)))
		isPossible := !e.isReference && (!law.needsFiles || e.server == "")
		if !isPossible || e.r.IntN(100) >= law.percent {
			continue
		}
		shown := len(*e.transcript)
		*e.transcript = append(*e.transcript, "# the check, which writes only to copies:")
		if complaint := law.check(e); complaint != "" {
			return e.violation(law.name, complaint)
		}
		*e.transcript = (*e.transcript)[:shown]
	}
	return nil
}

// remember records the effects of the step on the history and the snapshots of the databases.
func (e *event) remember() {
	e.isUndoPastTrim = e.is("undo") && slices.Index(e.words, "2") == 1 && e.result.status == exit.No && e.db.trimmedTo > 0
	if e.has("--replace") && e.result.status == 0 {
		e.db.past, e.db.trimmedTo = nil, e.after.rev
	}
	if e.has("--keep") {
		e.db.trimmedTo = e.after.rev
	}
	if e.name == "snapshot" && e.result.status == 0 {
		e.db.snapshot, e.db.snapshotState = e.words[2], e.after
	}
	for i := range e.databases {
		db := &e.databases[i]
		db.past = append(db.past, pastState{db.now, e.step.id})
	}
}

// has reports whether the step has one of the words.
func (e *event) has(words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(e.words, word) })
}

// is reports whether the step is one of the commands.
func (e *event) is(names ...string) bool { return slices.Contains(names, e.name) }

// flag returns the value of a flag of the step, or "".
func (e *event) flag(name string) string {
	if i := slices.Index(e.words, name); i >= 0 {
		return e.words[i+1]
	}
	return ""
}

func (e *event) changed() []name { return changedNames(e.before.data, e.after.data) }

// reliable returns data without the keys whose past may look different now, because they were forgotten or have expired.
func (e *event) reliable(d data) data {
	return d.only(func(n name) bool {
		// An hour is well below the shortest of ttls, so keys with those TTLs stay.
		hasExpired := d[n].expires != 0 && time.Until(time.UnixMilli(d[n].expires)) < time.Hour
		return !e.db.forgotten[n] && !hasExpired
	})
}
