//go:build linux

package blackbox

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// An erasure destroys what the user has named, and nothing else. So afterwards:
//
//  1. The named values are in no file of the database, its replica, their old copies or the history
//     of the shell. forget names the values of its keys, and a secret names its own text.
//  2. Every other version of every key, every other file of the user, and every other command in
//     the history of the shell is as before.
//
// Both also hold if the erasure is killed, and then repeated. The test compares the home directory
// before and after, and knows of renames only from the commands that it has run.
//
// Each subtest kills one way to erase, and runs the other ways in between.
func TestLawErasure(t *testing.T) {
	for _, killed := range erasureWays {
		t.Run(killed.name, func(t *testing.T) {
			t.Parallel()
			search.Rounds(t, 4, func(t *testing.T, r *rand.Rand) { runErasures(t, r, killed) })
		})
	}
}

func runErasures(t *testing.T, r *rand.Rand, killed erasureWay) {
	w := newErasureWorld(t, r)
	defer func() {
		if t.Failed() {
			t.Logf("the commands:\n%s", strings.Join(w.commands, "\n"))
		}
	}()
	steps := func(n int) {
		for range n {
			w.step()
		}
	}
	steps(6)
	w.restore()

	// Each pair is an erasure that runs to its end and one that is killed. The machine decides when
	// a kill falls, so go on with only the latter until a kill has interrupted one.
	const maxPairs = 200
	minPairs := testenv.SizeFor(t, 1, 2)
	wasInterrupted := false
	for pair := 0; pair < minPairs || !wasInterrupted; pair++ {
		if pair == maxPairs {
			t.Fatalf("no kill has interrupted any of %d erasures", maxPairs)
		}
		if pair < minPairs {
			steps(2 + r.IntN(8))
			w.erase(oneOf(r, erasureWays), 0)
			steps(2 + r.IntN(8))
		}
		wasInterrupted = w.erase(killed, 1+r.IntN(3)) || wasInterrupted
	}
	w.must("check", "--deep")
	w.must("-d", w.path("replica.kv"), "check", "--deep")
}

// An erasureScope says which values of a key an erasure names.
type erasureScope int

const (
	allValues     erasureScope = iota
	earlierValues              // all but the current one
	sameText                   // those with the text of the secret
)

// An erasureWay is a kind of command that erases.
type erasureWay struct {
	name    string
	scope   erasureScope
	maxKeys int

	// transfer is "cp" or "mv" if the secret comes from the key spareName.
	transfer string

	command func(r *rand.Rand, targets []erasureTarget) (stdin string, args []string)
}

// An erasureTarget is a key to erase, and a value whose text it has had. A secret gets that value.
type erasureTarget struct {
	familyKey
	value string
}

var erasureWays = []erasureWay{
	{name: "forget", scope: allValues, maxKeys: 2, command: forgetCommand("-y")},
	{name: "keep-current", scope: earlierValues, maxKeys: 2, command: forgetCommand("-y", "--keep-current")},
	{name: "set", scope: sameText, maxKeys: 1, command: setCommand},
	{name: "import", scope: sameText, maxKeys: 2, command: importCommand},
	{name: "script", scope: sameText, maxKeys: 2, command: scriptCommand},
	{name: "transaction", scope: sameText, maxKeys: 2, command: transactionCommand},
	{name: "cp", scope: sameText, maxKeys: 1, transfer: "cp", command: transferCommand("cp")},
	{name: "mv", scope: sameText, maxKeys: 1, transfer: "mv", command: transferCommand("mv")},
}

func forgetCommand(flags ...string) func(*rand.Rand, []erasureTarget) (string, []string) {
	return func(_ *rand.Rand, targets []erasureTarget) (string, []string) {
		args := append([]string{"forget"}, flags...)
		for _, t := range targets {
			args = append(args, t.key)
		}
		return "", args
	}
}

func setCommand(_ *rand.Rand, targets []erasureTarget) (string, []string) {
	return targets[0].value, []string{"set", "--secret", targets[0].key}
}

func importCommand(r *rand.Rand, targets []erasureTarget) (stdin string, args []string) {
	for _, t := range targets {
		stdin += fmt.Sprintf(`{"key":%q,"value":%q}`+"\n", t.key, t.value)
	}
	args = []string{"import", "--secret", "--format", "jsonl"}
	return stdin, append(args, oneOf(r, [][]string{nil, {"--batch", "1"}})...)
}

// encryptingLines returns a script that goes on after each secret, so that its erasure is deferred.
func encryptingLines(targets []erasureTarget) (script string) {
	for _, t := range targets {
		script += fmt.Sprintf("set --secret %s %q\nget %[1]s\n", t.key, t.value)
	}
	return script
}

func scriptCommand(r *rand.Rand, targets []erasureTarget) (string, []string) {
	if r.IntN(2) == 0 {
		return encryptingLines(targets), nil
	}
	return "", []string{"-c", encryptingLines(targets)}
}

func transactionCommand(r *rand.Rand, targets []erasureTarget) (string, []string) {
	if r.IntN(2) == 0 {
		return "", []string{"--atomic", "-c", encryptingLines(targets)}
	}
	return "", []string{"-c", "begin\n" + encryptingLines(targets) + "commit"}
}

func transferCommand(verb string) func(*rand.Rand, []erasureTarget) (string, []string) {
	return func(r *rand.Rand, targets []erasureTarget) (string, []string) {
		args := []string{verb, "-f", spareName, targets[0].key}
		line := strings.Join(args, " ")
		return "", oneOf(r, [][]string{args, {"-c", line}, {"--atomic", "-c", line}})
	}
}

// An erasure is one run of a way to erase, and the state that it starts from.
type erasure struct {
	*erasureWorld
	way      erasureWay
	targets  []erasureTarget
	before   homeState
	attempts int // how often the command has been started
}

// erase erases one or two keys and checks the law. It first starts the command a number of times
// to kill it, and reports whether one of these kills has interrupted its work.
func (w *erasureWorld) erase(way erasureWay, kills int) (wasInterrupted bool) {
	e := w.prepare(way)
	stdin, args := way.command(w.r, e.targets)
	args = append([]string{"--cf", e.targets[0].family}, args...)

	for range kills {
		wasInterrupted = e.runAndKill(stdin, args) || wasInterrupted
	}
	r := e.runToEnd(stdin, args)
	// An earlier attempt may have left nothing to forget, or nothing to move.
	mayFindNothing := e.attempts > 1 && (way.scope == allValues || way.transfer == "mv")
	if r.code != 0 && (r.code != 1 || !mayFindNothing) {
		w.t.Errorf("kvsh %s = %d: %s", describe(args), r.code, r.stderr)
	}
	w.send()
	w.observe(anyWrite)

	after := w.read()
	e.checkVersions(after)
	e.checkFiles(after)
	e.checkShellHistory(after)
	e.checkCurrent()
	if w.t.Failed() {
		w.t.Fatalf("these are the effects of kvsh %s", describe(args))
	}
	return wasInterrupted
}

// prepare chooses the targets of an erasure. It makes sure that each has a text to erase, and that
// there are other values, files and commands to lose.
func (w *erasureWorld) prepare(way erasureWay) *erasure {
	e := &erasure{erasureWorld: w, way: way}
	first := w.likelyKey()
	keys := []familyKey{first}
	if second := (familyKey{first.family, oneOf(w.r, erasureNames)}); way.maxKeys > 1 && second != first {
		keys = append(keys, second)
	}

	for _, k := range keys {
		for len(w.plainTexts(k)) < 2 {
			w.set(k, w.valueOf(w.newText()))
		}
		// cp -f and mv -f need a plain value to replace.
		if v, exists := w.current[k]; way.transfer != "" && (!exists || v.isSecret()) {
			w.set(k, w.valueOf(w.newText()))
		}
		text := oneOf(w.r, w.plainTexts(k))
		e.targets = append(e.targets, erasureTarget{k, w.valueOf(text)})
	}
	if way.transfer != "" {
		w.must("--cf", first.family, "set", "--secret", spareName, e.targets[0].value)
		w.observe(anyWrite)
	}

	w.addUserFiles()
	w.typeAbout(first, textOf(e.targets[0].value))
	if w.r.IntN(2) == 0 {
		w.addNextDatabase(first)
	}
	if w.r.IntN(2) == 0 {
		w.quarantineOrder()
		w.observe(anyWrite)
	}
	if w.r.IntN(2) == 0 {
		w.send()
	}

	e.before = w.read()
	for _, t := range e.targets {
		if len(e.before.filesWith(textOf(t.value))) == 0 {
			w.t.Fatalf("no file has %q before its erasure, so a search of the files proves nothing", t.value)
		}
	}
	return e
}

// runAndKill starts a command, and kills it at a random moment. It reports whether the command had
// changed a file by then, and had not finished its erasure.
func (e *erasure) runAndKill(stdin string, args []string) (wasInterrupted bool) {
	e.attempts++
	e.record("killed: ", stdin, args)
	files := e.readFiles()
	c := e.db.command(e.t.Context(), args...)
	c.Stdin = strings.NewReader(stdin)
	e.check(c.Start())
	time.Sleep(time.Duration(e.r.Float64() * float64(e.took)))
	_ = c.Process.Kill() // It may have ended.
	_ = c.Wait()

	left := homeState{files: e.readFiles()}
	if c.ProcessState.Exited() || maps.Equal(left.files, files) {
		return false
	}
	return slices.ContainsFunc(e.before.in("test.kv"), func(v storedVersion) bool {
		isInDatabase := func(path string) bool { return strings.HasPrefix(path, "test.kv/") }
		return e.isNamed(v) && e.isTraceable(v.text()) && slices.ContainsFunc(left.filesWith(v.text()), isInDatabase)
	})
}

// runToEnd runs a command. Each time that it stops at a file with uncommitted writes, runToEnd
// removes that file as the user would, and repeats the command.
func (e *erasure) runToEnd(stdin string, args []string) result {
	for {
		e.attempts++
		start := time.Now()
		r := e.run(stdin, args...)
		if r.code == 0 {
			e.took = max(time.Since(start), e.took/2) // A repeat may find its work done.
		}
		if r.code != 3 && r.code != 6 {
			return r
		}

		// The database itself can keep an order, so that is no reason to stop.
		obstacle := ""
		for path, content := range e.readFiles() {
			mustBeKept := strings.HasPrefix(path, "test.kv/") && strings.Contains(content, orderPrefix)
			if strings.Contains(path, "/quarantine/0") && strings.Contains(r.stderr, path) && !mustBeKept {
				obstacle = max(obstacle, path) // One name may be a prefix of another.
			}
		}
		if obstacle == "" {
			return r
		}
		e.commands = append(e.commands, "removed by the test: "+obstacle)
		e.check(os.Remove(e.path(obstacle)))
		delete(e.before.files, obstacle)
	}
}

// A fate is what the law requires for a version or a command.
type fate int

const (
	mustStay fate = iota
	mayGo
	mustGo
)

// isNamed reports whether a version is one of the values that the user has named, under the key of
// a target.
func (e *erasure) isNamed(v storedVersion) bool {
	i := slices.IndexFunc(e.targets, func(t erasureTarget) bool { return t.familyKey == v.familyKey })
	switch {
	case i < 0 || v.isDeleted:
		return false
	case e.way.scope == sameText:
		return v.text() == textOf(e.targets[i].value)
	case e.way.scope == earlierValues:
		return !v.sameWrite(e.currentBefore("test.kv", v.familyKey))
	}
	return true
}

func (e *erasure) currentBefore(store string, k familyKey) storedVersion {
	return currentOf(e.before.in(store))[k]
}

// isTraceable reports whether a text is unique, and all its versions lead to one of the targets.
func (e *erasure) isTraceable(text string) bool {
	t, isKnown := e.trails[text]
	if !isKnown {
		return false // Only a killed command has had this secret as a current value.
	}
	isTarget := slices.ContainsFunc(e.targets, func(target erasureTarget) bool { return target.familyKey == t.lastKey })
	return isTarget && !t.isScattered && !slices.Contains(commonTexts, text)
}

// fateOf returns the fate of a version in e.before.
func (e *erasure) fateOf(v storedVersion) fate {
	isOldCopy := strings.HasPrefix(v.store, "test-old-")
	isOldReplica := strings.HasPrefix(v.store, "replica-old-")
	if e.isNamed(v) {
		switch {
		case e.way.scope == earlierValues && v.store != "test.kv" && v.value == e.currentBefore("test.kv", v.familyKey).value:
			// An old copy keeps the current value, even if another write has stored it there.
			if isOldCopy && v == e.currentBefore(v.store, v.familyKey) {
				return mustStay
			}
			return mayGo
		case e.way.scope == sameText && isOldReplica && !slices.ContainsFunc(e.before.in("test.kv"), v.sameWrite):
			// A replica is told of writes, not of texts, and the source lacks this write.
			return mayGo
		}
		return mustGo
	}

	t, isKnown := e.trails[v.text()]
	isCurrent := !isOldCopy && !isOldReplica && v.sameWrite(e.currentBefore("test.kv", v.familyKey))
	if v.isDeleted || isCurrent || !isKnown {
		return mustStay
	}

	// The version may be a named value under an old name.
	result := mustStay
	for _, named := range e.before.versions {
		if named.text() != v.text() || !e.isNamed(named) || !t.leadsTo(v.familyKey, named.familyKey) {
			continue
		}
		result = mayGo
		if e.isTraceable(v.text()) && named.familyKey == t.lastKey && named.store == "test.kv" && !isOldReplica {
			return mustGo
		}
	}
	return result
}

// checkVersions checks both halves of the law for the histories, and the first half for the files.
func (e *erasure) checkVersions(after homeState) {
	erasedTexts := make(map[string]bool)
	for _, v := range e.before.versions {
		isKept := slices.Contains(after.versions, v)
		switch fate := e.fateOf(v); {
		case fate == mustStay && !isKept:
			e.t.Errorf("lost, although nobody has named it: %v", v)
		case fate == mustGo && isKept:
			e.t.Errorf("not erased: %v", v)
		case !isKept:
			erasedTexts[v.text()] = true
		}
	}
	if len(erasedTexts) == 0 {
		e.t.Errorf("nothing was erased")
	}

	// A file may have an erased text only for a version that is rightly still in its store.
	for text := range erasedTexts {
		for _, path := range after.filesWith(text) {
			store, _, _ := strings.Cut(path, "/")
			hasText := func(v storedVersion) bool { return v.text() == text }
			if !slices.Contains(commonTexts, text) && !slices.ContainsFunc(after.in(store), hasText) {
				e.t.Errorf("%s still has %q", path, short(text))
			}
		}
	}
}

func (v storedVersion) String() string {
	write := fmt.Sprintf("%.40q", v.value)
	if v.isDeleted {
		write = "a delete"
	}
	return fmt.Sprintf("%s of %s/%s at revision %d in %s", write, v.family, v.key, v.rev, v.store)
}

// checkFiles checks that the user's files and the orders in quarantine/ are as before.
func (e *erasure) checkFiles(after homeState) {
	for _, path := range slices.Sorted(maps.Keys(e.before.files)) {
		content := e.before.files[path]
		top, _, _ := strings.Cut(path, "/")
		isInStore := strings.HasSuffix(top, ".kv") && top != "other.kv"
		isOrder := strings.Contains(path, "/quarantine/") && strings.Contains(content, orderPrefix)
		isKvshFile := isInStore && !isOrder && filepath.Base(path) != "notes.txt"
		if isKvshFile || strings.HasPrefix(path, shellHistory) {
			continue
		}
		if got, exists := after.files[path]; !exists || got != content {
			e.t.Errorf("lost or changed, although nobody has named it: the file %s", path)
		}
	}
}

// fateOfLine returns the fate of a command in the history of the shell.
func (e *erasure) fateOfLine(line typedLine) fate {
	hasText := func(v storedVersion) bool { return v.text() == line.text && e.fateOf(v) != mustStay }
	isErased := func(v storedVersion) bool { return v.text() == line.text && e.isNamed(v) }
	setsTarget := slices.ContainsFunc(e.targets, func(t erasureTarget) bool { return t.key == line.setKey })
	switch {
	case !line.isOwn:
		// The database may have moved, so forget suspects any line with both a key and its value.
		if e.way.scope != sameText && setsTarget && slices.ContainsFunc(e.before.versions, hasText) {
			return mayGo
		}
	case e.way.scope == sameText && slices.Contains(commonTexts, line.text) && line.setKey == "":
		return mustStay // Nobody has confirmed that every line with such a word may go.
	case slices.ContainsFunc(e.before.in("test.kv"), isErased):
		return mustGo
	case setsTarget || slices.ContainsFunc(e.before.versions, hasText):
		return mayGo // A line that sets the key may hold a part of the text.
	}
	return mustStay
}

// checkShellHistory checks both halves of the law for each history file of the shell.
func (e *erasure) checkShellHistory(after homeState) {
	for path, content := range e.before.files {
		if !strings.HasPrefix(path, shellHistory) {
			continue
		}
		kept := linesOf(after.files[path])
		for _, line := range slices.Compact(slices.Sorted(slices.Values(linesOf(content)))) {
			switch fate := e.fateOfLine(e.typed[line]); {
			case fate == mustStay && !slices.Contains(kept, line):
				e.t.Errorf("lost, although nobody has named it: the command %q in %s", line, path)
			case fate == mustGo && slices.Contains(kept, line):
				e.t.Errorf("not erased: the command %q in %s", line, path)
			}
		}
	}
}

// checkCurrent checks that the command has done its own work, and has changed no other key.
func (e *erasure) checkCurrent() {
	want := currentOf(e.before.in("test.kv"))
	for _, t := range e.targets {
		switch e.way.scope {
		case allValues:
			delete(want, t.familyKey)
		case sameText:
			want[t.familyKey] = e.current[t.familyKey]
			got := e.db.must(e.t, "", "--cf", t.family, "get", t.key)
			if textOf(got) != textOf(t.value) || !e.current[t.familyKey].isSecret() {
				e.t.Errorf("get %s = %q from %v, want the secret %q", t.key, got, e.current[t.familyKey], t.value)
			}
		}
		if e.way.transfer == "mv" {
			delete(want, familyKey{t.family, spareName})
		}
	}
	if !maps.Equal(e.current, want) {
		e.t.Errorf("the keys = %v, want %v", e.current, want)
	}

	if got := currentOf(e.versionsIn(e.path("replica.kv"))); !maps.EqualFunc(got, want, storedVersion.sameWrite) {
		e.t.Errorf("the keys of the replica = %v, want %v", got, want)
	}
}
