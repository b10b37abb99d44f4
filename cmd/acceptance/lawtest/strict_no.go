package lawtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/search"
)

// CheckStrictNo checks that a negative answer (exit status 1, exit.No) ends a script in strict
// mode, unless the command has selected nothing or has only read a field that no value has. undo
// and export have no such exemption.
//
// Each session plays some random steps. It then tries every command that writes and many queries,
// each on a copy of the databases. Such a trial is called a probe.
func CheckStrictNo(t *testing.T, o Options) {
	search.Rounds(t, o.Sessions, func(t *testing.T, r *rand.Rand) {
		g := newGenerator(r, false)
		p := newPlay(t, o.Program, "")
		defer p.remove()
		p.isReference = true
		for _, s := range g.session(8) {
			if err := p.step(s); err != nil {
				t.Fatal(err)
			}
		}

		emptyPeriod := p.emptyPeriod()
		for _, line := range certainNos {
			probe := g.probe(fixed(strings.Fields(strings.ReplaceAll(line, "PERIOD", emptyPeriod))...))
			if status, err := p.checkStrictNo(probe); err != nil || status != exit.No {
				t.Fatalf("%s has status %d, want 1 without a violation: %v", line, status, err)
			}
		}
		for _, probe := range g.randomProbes() {
			if _, err := p.checkStrictNo(probe); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// absentField is a field that no value of a session has.
const absentField = "absent"

// certainNos are commands that have status 1 in every session, so the check cannot pass for lack of
// negative answers. PERIOD stands for the result of emptyPeriod.
var certainNos = []string{
	"get nothing", "exists nothing", "history nothing", "export --at 999", "undo --rev PERIOD", "log PERIOD",
	"export --sort " + absentField + " -o {dir}/out.jsonl", "list --sort " + absentField, "del -y --prefix none --limit 1",
}

// emptyPeriod returns a range of times in which the first database has no commit. It then sets the
// key "last", so that the range lies between two commits.
func (p *play) emptyPeriod() string {
	var ends [2]string
	for i := range ends {
		time.Sleep(2 * time.Millisecond)
		ends[i] = time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
	}
	time.Sleep(2 * time.Millisecond)
	p.run(p.path(0), "set", "last", `{"n":1}`)
	return ends[0] + ".." + ends[1]
}

// probe returns a step with one command, in the first database.
func (g *generator) probe(generate func(*generator) []string) step {
	// With an ID above 100, the probe's input files get names that the session has not used.
	g.step = step{id: max(g.step.id, 100) + 1, author: authors[0], files: map[string]string{}, form: inScript}
	g.step.commands = [][]string{generate(g)}
	return g.step
}

// randomProbes returns a use of each command that writes, and queries with random selections.
func (g *generator) randomProbes() (steps []step) {
	for _, name := range slices.Sorted(maps.Keys(generators)) {
		if generate := generators[name].generate; generate != nil {
			steps = append(steps, g.probe(generate))
		}
	}

	queries := []string{
		"list --sort FIELD", "sum FIELD", "stats --by FIELD", "del -y", "edit -- cat",
		"export --sort FIELD", "export --sort FIELD -o {dir}/out.jsonl", "export --key id --sort FIELD -o {dir}/out.csv",
	}
	for _, query := range queries {
		for _, field := range words("n", absentField) {
			command := strings.Fields(strings.ReplaceAll(query, "FIELD", field))
			selection := g.either(words("--prefix", "last"), words("--prefix", g.prefix()), words("--prefix", "none"), words("-w", "n>9"))
			steps = append(steps, g.probe(fixed(slices.Insert(command, 1, selection...)...)))
		}
	}
	return steps
}

// checkStrictNo runs a command by itself to learn its status. If that is 1, it runs the command
// again as the first line of a script, and returns a violation if the script wrongly continues or
// ends. It skips a command that needs a snapshot if there is none.
func (p *play) checkStrictNo(s step) (status int, err error) {
	s, ok := p.prepare(s)
	if !ok {
		return exit.Yes, nil
	}
	shown := len(*p.transcript)

	alone := p.clone()
	defer alone.remove()
	status = alone.execute(&s, inScript, invocation{}, "--strict").status
	if status == exit.No {
		isExempt := p.isExemptFromStrictNo(s.commands[0])
		script := p.clone()
		defer script.remove()
		s.commands = append(s.commands, words("set", "reached", "1"))
		script.execute(&s, inScript, invocation{}, "--strict")

		wentOn := script.invoke(invocation{args: words(script.path(0), "exists", "reached")}).status == exit.Yes
		if wentOn != isExempt {
			return status, p.violation("status 1 ends a strict script", fmt.Sprintf("going on is %v, want %v", wentOn, isExempt))
		}
	}

	*p.transcript = (*p.transcript)[:shown]
	return status, nil
}

// isExemptFromStrictNo reports whether a strict script should go on after a command with status 1.
// It judges by the words of the command, and runs kvsh count to learn whether they select any key.
func (p *play) isExemptFromStrictNo(command []string) bool {
	switch command[0] {
	case "undo", "export":
		return false
	case "list", "sum", "stats", "log":
		// A query has status 1 only if it has found no key, no field or no transaction.
		return true
	}

	selection := selectionOf(command)
	if selection == nil {
		return false
	}
	source := words(p.path(0))
	if command[0] == "restore" {
		// The source and its --at come between -y and the selection.
		source = slices.Clone(command[2 : len(command)-len(selection)])
		source[0] = strings.NewReplacer("{dir}", p.dir, "{self}", p.path(0)).Replace(source[0])
	}
	count := p.invoke(invocation{args: slices.Concat(source[:1], words("count"), source[1:], selection)})
	return strings.TrimSpace(count.out) == "0"
}

// selectionOf returns the words with which a command selects keys, or nil if it names exact keys.
func selectionOf(command []string) []string {
	for _, flag := range words("--prefix", "-w") {
		if i := slices.Index(command, flag); i >= 0 {
			return command[i : i+2]
		}
	}

	last := command[len(command)-1]
	hasOnlyPattern := command[0] == "del" && len(command) == 3 && strings.HasSuffix(last, "*")
	if hasOnlyPattern {
		return words(last)
	}
	return nil
}
