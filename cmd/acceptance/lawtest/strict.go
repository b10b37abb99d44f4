package lawtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/search"
)

// CheckStrict checks the two laws of strict mode:
//
//  1. A refusal changes nothing, in the database or beside it.
//  2. A command that strict mode accepts has the same effect and output as without it.
//
// Each session runs every command that writes, once as it is and once with a slip. A slip is a
// deliberate mistake that strict mode must refuse. The commands run in random forms, such as alone,
// in a script or in a transaction, and in two sets of databases, of which only one is strict (see
// twins).
func CheckStrict(t *testing.T, o Options) {
	search.Rounds(t, o.Sessions, func(t *testing.T, r *rand.Rand) {
		steps := newGenerator(r, o.Server != "").strictSession()
		play := func(steps []strictStep) error {
			w := twins{strict: newPlay(t, o.Program, o.Server), lenient: newPlay(t, o.Program, o.Server)}
			defer w.strict.remove()
			defer w.lenient.remove()
			w.strict.isReference, w.lenient.isReference = true, true
			for _, s := range steps {
				if err := w.step(s); err != nil {
					return err
				}
			}
			return nil
		}
		if err := play(steps); err != nil {
			_, err = search.Shrink(steps, err, play)
			t.Fatal(err)
		}
	})
}

// A strictStep is a step with the facts that the laws of strict mode need.
type strictStep struct {
	step
	isDry     bool
	isGrouped bool // its command stands between two sets in a script, with which it may share an fsync
	mustFail  bool // it has a slip that strict mode must refuse, whatever the database holds
}

// strictSession returns four steps that fill the databases, and then the steps under test.
func (g *generator) strictSession() (steps []strictStep) {
	names := slices.Sorted(maps.Keys(generators))
	names = slices.DeleteFunc(names, func(name string) bool { return g.onServer && generators[name].needsFiles })
	everyday := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !generators[name].isEveryday })
	g.everyday = everyday

	for _, s := range g.session(4) {
		steps = append(steps, strictStep{step: s})
	}

	// The index into uses decides the slip. The first copy of names gets a slip in its flags, the
	// second gets none, and the remaining steps end in a command from dataSlip.
	uses := slices.Concat(names, names, everyday, everyday)
	for _, i := range g.r.Perm(len(uses)) {
		s := g.strictStep(len(steps)+1, uses[i])
		hasFlagSlip := i < len(names)
		if hasFlagSlip {
			s.addFlagSlip()
		} else if i >= 2*len(names) {
			s.commands[len(s.commands)-1] = g.dataSlip()
		}
		if s.isGrouped {
			s.commands = [][]string{words("set", "before", g.token("val")), s.commands[0], words("set", "after", g.token("val"))}
		}
		steps = append(steps, s)
	}
	return steps
}

// strictStep returns a use of the named command in a random form.
func (g *generator) strictStep(id int, name string) strictStep {
	source := generators[name]
	g.step = step{id: id, db: pick(g, 0, 0, 1), author: pick(g, authors...), files: map[string]string{}, form: source.form}
	if source.form != "" {
		g.step.commands = [][]string{words("set", "earlier", g.token("val")), generators[pick(g, g.everyday...)].generate(g)}
		return strictStep{step: g.step}
	}

	routes := []form{alone, alone, inScript}
	if source.isEveryday {
		routes = append(routes, inScript, atomically, afterBegin)
	}
	g.step.form = pick(g, routes...)
	g.step.commands = [][]string{source.generate(g)}
	isDry := g.r.IntN(6) == 0 && g.step.form != inScript
	return strictStep{step: g.step, isDry: isDry, isGrouped: source.isEveryday && g.step.form == inScript}
}

// addFlagSlip inserts "--cf --readonly" into the last command, so that --cf takes the other flag as
// its value. That happens to "--cf $FAMILY --readonly" if the variable is empty.
func (s *strictStep) addFlagSlip() {
	last := len(s.commands) - 1
	command := slices.Clone(s.commands[last])
	at := 1
	switch command[0] {
	case "snapshot":
		at = 2
	case "send":
		at = slices.Index(command, "receive") + 1
	}
	s.commands[last] = slices.Insert(command, at, "--cf", "--readonly")
	s.mustFail = true
}

// dataSlip returns a command that raises a doubt or not, depending on what the database holds. Most
// of these doubts are found inside the transaction.
func (g *generator) dataSlip() []string {
	return g.either(
		words("set", g.key(), ""),
		words("set", "--file", g.file("txt", pick(g, "", "<html>")), g.key()),
		words("mset", "other", g.token("val"), g.key(), ""),
		words("set", "--append", g.key(), `{"n":1}`),
		words("edit", g.key(), "--", "echo", "true"),
		words("del", "-y", "-w", "n!=1 or n!=5"),
		words("del", "-y", "-w", "N>1"),
	)
}

// twins are two worlds with the same history, of which the first runs its steps in strict mode. The
// second leaves out the steps that the first has refused.
type twins struct{ strict, lenient *play }

func (w twins) step(s strictStep) error {
	w.strict.flags, w.lenient.flags = words("--strict"), nil
	if s.isDry {
		w.strict.flags, w.lenient.flags = words("--strict", "--dry-run"), words("--dry-run")
	}
	if err := w.checkMissingDatabase(s); err != nil {
		return err
	}

	files := w.strict.files(w.strict.dir, w.strict.home)
	if err := w.strict.step(s.step); err != nil || w.strict.last == nil {
		return err
	}
	e := w.strict.last
	isRefused := strings.Contains(e.result.errs, "refused in strict mode")

	switch {
	case s.mustFail && e.result.status == exit.Yes:
		return e.violation("a doubt is a refusal", "exit status 0")
	case isRefused && !s.isGrouped:
		if complaint := e.changedDespiteRefusal(files); complaint != "" {
			return e.violation("a refusal changes nothing", complaint)
		}
		return nil
	case isRefused:
		// The refused command was the second of a script, so only the first has taken effect.
		s.commands = s.commands[:1]
	case s.isGrouped && e.result.status == exit.No:
		// In strict mode, the negative answer of the second command has ended the script.
		s.commands = s.commands[:2]
	}

	if err := w.lenient.step(s.step); err != nil {
		return err
	}
	if complaint := w.differences(isRefused); complaint != "" {
		return e.violation("strict mode changes nothing else", complaint)
	}
	return nil
}

// checkMissingDatabase runs a step in a copy of the world whose database has been removed. The step
// must fail, and must neither create the database nor change a file.
func (w twins) checkMissingDatabase(s strictStep) error {
	isMeantToCreate := s.commands[0][0] == "restore" || s.commands[0][0] == "init"
	if w.strict.server != "" || isMeantToCreate {
		return nil
	}

	prepared, _ := w.strict.prepare(s.step)
	lost := w.strict.clone()
	defer lost.remove()
	lost.home, lost.transcript = w.strict.t.TempDir(), new([]string)
	if err := os.RemoveAll(lost.path(s.db)); err != nil {
		return err
	}

	files := lost.files(lost.dir, lost.home)
	r := lost.execute(&prepared, s.form, invocation{}, w.strict.flags...)
	_, err := os.Stat(lost.path(s.db))
	if r.status <= exit.No || err == nil || !maps.Equal(files, lost.files(lost.dir, lost.home)) {
		return lost.violation("no database is created unasked", fmt.Sprintf("exit status %d, or a file has changed", r.status))
	}
	return nil
}

// changedDespiteRefusal returns a complaint about a refused step. files were read before it.
func (e *event) changedDespiteRefusal(files map[string]string) string {
	peer := e.databases[1-e.step.db].now
	switch {
	case e.result.status != exit.Refused && !e.is("send"):
		return fmt.Sprintf("exit status %d", e.result.status)
	case e.after.rev != e.before.rev, peer.rev != e.peerBefore.rev:
		return "there is a new revision"
	case !maps.Equal(files, e.files(e.dir, e.home)):
		return "a file has changed"
	}
	return difference(e.before.data, e.after.data)
}

// differences compares the twins after a step. If the step was refused halfway through its script,
// only their data must agree.
func (w twins) differences(isRefused bool) string {
	for db := range w.strict.databases {
		strict, lenient := w.strict.databases[db].now, w.lenient.databases[db].now
		if diff := difference(w.lenient.meaning(lenient.data), w.strict.meaning(strict.data)); diff != "" {
			return diff
		}
		if strict.rev != lenient.rev {
			return fmt.Sprintf("the revision is %d, want %d", strict.rev, lenient.rev)
		}
	}
	if isRefused {
		return ""
	}

	got, want := w.strict.last.comparableResult(), w.lenient.last.comparableResult()
	isScript := w.strict.last.step.form != alone
	if isScript && got.status == exit.No {
		got.errs, want.errs = "", "" // Strict mode explains why a script has ended.
	}
	if got != want {
		return fmt.Sprintf("the result is %#v, want %#v", got, want)
	}
	return ""
}

// volatile matches the parts of an output that differ from run to run: times, durations, rates,
// sizes, public keys, ciphertexts and ports.
const volatile = `\d{8}T\d{6}Z|\d\d:\d\d(:\d\d)?(\.\d+)?|[\d.,]+ ?([mµ]?s|[KM]?i?B)\b|\d+[hm]\b|[\d,]+ keys/s|` +
	`age1\w+|[\w+/]{40,}|127\.0\.0\.1:\d+`

// comparableResult returns the result of a step without the names of its world.
func (e *event) comparableResult() result {
	mask := func(text string) string {
		for _, name := range words(e.dir, e.home, e.server) {
			if name != "" {
				text = strings.ReplaceAll(text, name, "WORLD")
			}
		}
		return regexp.MustCompile(volatile).ReplaceAllString(text, "…")
	}
	return result{status: e.result.status, out: mask(e.result.out), errs: mask(e.result.errs)}
}
