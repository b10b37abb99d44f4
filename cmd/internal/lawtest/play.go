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

	"kvsh/cmd/internal/exit"
	"kvsh/scripts/testenv"
)

// A play runs steps in one world, and remembers what the laws need to know about the past.
type play struct {
	*world
	databases   [2]database
	isReference bool // the play only provides the data that another one must match, so no laws are checked

	flags []string // come first on the line of each step
	last  *event   // nil if the last step was skipped

	isUndoPastTrim bool // the last step was an undo 2 that exited with 1 after the history was trimmed
}

// A database is what a play knows about one of its databases.
type database struct {
	now       state
	past      []pastState   // since it was last replaced, oldest first
	trimmedTo int           // the revision before which compact may have removed the history
	forgotten map[name]bool // keys whose past has been erased

	snapshot      string // the newest one
	snapshotState state
}

type pastState struct {
	state
	step int // the ID of the step that led to it
}

// plays numbers the databases on a server.
var plays atomic.Int64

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
	words []string // of all its commands
	name  string   // of its command, or "" if it has several
	r     *rand.Rand

	before, after state
	peerBefore    state
	result        result
	earlier       *world // a copy of the world before the step; nil on a server

	dry, drySeen result // of a dry run just before the step, in a pipe and on a terminal
	dryWrote     bool
}

// step runs a step, and returns the first violation of a law that is not known.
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

// prepare writes the files of a step, and fills in the words that refer to the past. ok is false if there is no such past.
func (p *play) prepare(s step) (_ step, ok bool) {
	for name, content := range s.files {
		if err := os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600); err != nil {
			p.t.Fatal(err)
		}
		*p.transcript = append(*p.transcript, fmt.Sprintf("# %s holds %q", name, content))
	}
	db := &p.databases[s.db]
	first := slices.Clone(s.commands[0]) // the others are everyday commands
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

// rehearse runs the step dry. Only a violation needs these runs in the transcript.
func (e *event) rehearse() {
	files, shown := e.files(e.dir, e.home), len(*e.transcript)
	e.dry = e.execute(&e.step, e.step.form, invocation{}, "--dry-run")
	if e.step.form != underTry { // which prints its preview in a pipe too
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
		hasExpired := d[n].expires != 0 && time.Until(time.UnixMilli(d[n].expires)) < time.Hour
		return !e.db.forgotten[n] && !hasExpired
	})
}
