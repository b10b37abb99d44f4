package lawtest

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/format"
	"kvsh/scripts/testenv"
)

// Each law is a function of an event (see play.go): a step that has just run, with its result, the
// states of the database before and after it, and the results of a dry run just before it. e.is
// tests the name of the step's command, which is "" if it has several, and e.has tests its words.
//
// A law that needs to change the databases does so in a clone of the world, the directory that
// holds them. e.clone() copies the world as it is after the step, and e.earlier.clone() as it was
// before. Many laws end in difference(want, got), which returns "" if the data are equal.

// A law is something that a user assumes of every step.
type law struct {
	name       string
	percent    int  // how often it is checked, as a percentage of the steps
	needsFiles bool // it copies or reads the database's files, so it is not checked on a server

	// check returns a complaint, or "" if the law holds or does not apply. It must not change the world of the event.
	check func(*event) string
}

var laws = []law{
	{"no command crashes", 100, false, noCrash},
	{"a failure changes nothing", 100, false, failureChangesNothing},
	{"a command stays in its column family", 100, false, staysInBounds},
	{"a dry run writes nothing", 100, false, dryRunWritesNothing},
	{"a dry run predicts the real one", 100, false, dryRunPredicts},
	{"the preview lists the changes", 100, false, previewListsChanges},
	{"undo and redo restore the states", 50, true, undoAndRedo},
	{"all forms of a command agree", 50, true, formsAgree},
	{"a second writer loses nothing", 50, true, rivalLosesNothing},
	{"the past is fixed", 30, false, pastIsFixed},
	{"going back arrives", 100, false, goingBackArrives},
	{"a patch applies", 25, true, patchApplies},
	{"copies are exact", 15, true, copiesAreExact},
	{"readers agree", 15, false, readersAgree},
	{"secrets stay secret", 100, false, secretsStaySecret},
	{"sync converges", 100, false, syncConverges},
	{"a replica equals its source", 100, false, replicaEqualsSource},
	{"forget erases", 100, true, forgetErases},
}

// noCrash checks that no command reports corruption, I/O trouble or a lock that is held.
func noCrash(e *event) string {
	if slices.Contains([]int{exit.Yes, exit.No, exit.Usage, exit.Refused, exit.BadInput}, e.result.status) {
		return ""
	}
	return fmt.Sprintf("exit status %d", e.result.status)
}

// failureChangesNothing checks that a command that fails has changed nothing. work and conflicts
// are exempt, because they proceed piece by piece.
func failureChangesNothing(e *event) string {
	if e.result.status == exit.Yes || e.is("work", "conflicts") {
		return ""
	}
	return difference(e.before.data, e.after.data)
}

// staysInBounds checks that housekeeping changes no data, and that other commands change only their
// column family. Without one, an undo reverts whole transactions.
func staysInBounds(e *event) string {
	if e.is("compact", "config", "repair", "send", "snapshot", "rekey") || e.has("--keep-current", "--dismiss") {
		return difference(e.meaning(e.before.data), e.meaning(e.after.data))
	}
	coversAll := e.step.family == "" && (e.is("undo", "redo", "sync", "conflicts") || e.has("--replace"))
	if coversAll {
		return ""
	}
	isOutside := func(n name) bool { return n.family != e.step.family }
	return difference(e.before.data.only(isOutside), e.after.data.only(isOutside))
}

func dryRunWritesNothing(e *event) string {
	if e.dryWrote {
		return "it changed the database or a file: " + e.dry.errs
	}
	return ""
}

// dryRunPredicts checks that a dry run has the exit status and the counts of the real run. work,
// memo, serve and send are exempt, because their outcome depends on a program that a dry run does
// not start.
func dryRunPredicts(e *event) string {
	switch {
	case e.is("work", "memo", "serve", "send"):
	case e.dry.status != e.result.status || e.drySeen.status != e.result.status:
		return fmt.Sprintf("exit status %d, and %d on a terminal: %s", e.dry.status, e.drySeen.status, e.dry.errs)
	case e.is("del", "mv", "cp", "incr") && e.dry.out != e.result.out:
		return fmt.Sprintf("it printed %q", e.dry.out)
	}
	return ""
}

// previewListsChanges checks that, on a terminal, a dry run lists exactly the keys that the real
// run adds (+), changes (~) and deletes (-).
func previewListsChanges(e *event) string {
	hasOwnPreview := e.is("forget", "work", "memo", "serve", "sync") || e.has("--replace")
	if hasOwnPreview || e.result.status != exit.Yes || e.has(expiredSoon) {
		return ""
	}

	var listed []string
	for line := range strings.Lines(e.drySeen.out + "\n" + e.drySeen.errs) {
		if len(line) > 2 && slices.Contains(words("+ ", "- ", "~ "), line[:2]) {
			listed = append(listed, strings.TrimSuffix(line, "\n")+" ")
		}
	}

	// Skip the steps in which a command prints changes of its own beside the preview.
	if (e.step.form == underTry && e.has("--diff", "--prefix")) || (e.step.form == afterBegin && e.has("--diff")) {
		return ""
	}
	printsChanges := e.has("--diff") || (e.has("edit") && e.has("--prefix"))
	if len(e.step.commands) > 1 && printsChanges {
		return ""
	}

	changed := e.changed()
	if len(listed) != len(changed) {
		return fmt.Sprintf("it lists %q, but %q changed", listed, changed)
	}
	for i, n := range changed {
		sign := "~ "
		if _, existed := e.before.data[n]; !existed {
			sign = "+ "
		} else if _, exists := e.after.data[n]; !exists {
			sign = "- "
		}
		want := sign + strings.TrimPrefix(n.family+"/", "/") + format.Word([]byte(n.key)) + " "
		isWanted := func(line string) bool { return strings.HasPrefix(line, want) }
		isReordered := e.is("import") && slices.ContainsFunc(listed, isWanted) // import lists deletions first
		if !isWanted(listed[i]) && !isReordered {
			return fmt.Sprintf("it lists %q, want %q", listed[i], want)
		}
	}
	return ""
}

// undoAndRedo checks that undo right after a command restores the state before it, and that redo
// restores the state after it.
func undoAndRedo(e *event) string {
	if len(e.changed()) == 0 || e.is("forget", "sync") || e.has("--replace") {
		return ""
	}

	w := e.clone()
	defer w.remove()
	path := w.path(e.step.db)
	w.record(invocation{args: words(path, "undo", "-y", strconv.Itoa(e.after.rev-e.before.rev)), author: e.step.author})
	if diff := difference(e.before.data, w.read(path).data); diff != "" {
		return "after undo, " + diff
	}
	w.record(invocation{args: words(path, "redo", "-y"), author: e.step.author})
	if diff := difference(e.after.data, w.read(path).data); diff != "" {
		return "after redo, " + diff
	}
	return ""
}

// formsAgree checks that a command does the same alone, with --json, in a script, in a transaction,
// and under try or lock, unless it is refused there. It repeats the step in one random form.
func formsAgree(e *event) string {
	forms := []form{asJSON, inScript, atomically, afterBegin, underTry, underLock}
	switch {
	case e.name == "":
		forms = []form{alone, atomically}
	case e.is("serve", "send", "snapshot", "sync"): // they have effects outside the database
		forms = []form{asJSON, inScript, underLock}
	}
	f := forms[e.r.IntN(len(forms))]

	w := e.earlier.clone()
	defer w.remove()
	r := w.execute(&e.step, f, invocation{})
	e.awaitExpiry()
	got := w.meaning(w.read(w.path(e.step.db)).data)

	isUnchanged := difference(e.meaning(e.before.data), got) == ""
	isRefused := (r.status == exit.Usage || r.status == exit.Refused) && regexp.MustCompile("transaction|try|script").MatchString(r.errs)
	isAllOrNothing := e.name == "" || f == atomically || f == afterBegin || f == underTry
	switch {
	case isRefused && isUnchanged, isAllOrNothing && e.result.status != exit.Yes:
		return ""
	case e.name == "" && r.status == exit.No: // a script continues after a negative answer
		return ""
	case (r.status == exit.Yes) != (e.result.status == exit.Yes):
		return fmt.Sprintf("%s: exit status %d", f, r.status)
	case e.name == "forget" && len(unerased(e, w)) > len(unerased(e, e.world)):
		return fmt.Sprintf("%s: %q is not erased", f, unerased(e, w))
	}
	if diff := difference(e.meaning(e.after.data), got); diff != "" {
		return fmt.Sprintf("%s: %s", f, diff)
	}
	return ""
}

// rivalLosesNothing repeats the step while another writer increments a counter in a column family
// of its own. The step must have its usual effect, and every increment must be kept.
func rivalLosesNothing(e *event) string {
	revertsRival := e.is("undo", "redo") || e.has("--replace")
	if !e.step.hasRival || revertsRival {
		return ""
	}

	w := e.earlier.clone()
	defer w.remove()
	path, counter := w.path(e.step.db), name{"rival", "count"}
	done := make(chan result)
	go func() { done <- w.execute(&e.step, e.step.form, invocation{}) }()
	var r result
	count := 0
	for isRunning := true; isRunning; {
		if w.invoke(invocation{args: words(path, "--cf", counter.family, "incr", counter.key)}).status == exit.Yes {
			count++
		}
		select {
		case r = <-done:
			isRunning = false
		default:
		}
	}

	e.awaitExpiry()
	got := w.meaning(w.read(path).data)
	if got[counter].value != strconv.Itoa(count) {
		return fmt.Sprintf("the counter is %q after %d increments", got[counter].value, count)
	}
	delete(got, counter)
	if r.status != e.result.status {
		return fmt.Sprintf("exit status %d", r.status)
	}
	return difference(e.meaning(e.after.data), got)
}

// pastIsFixed checks that --at shows the state that the database had at a random earlier revision.
// It may refuse only if the history may have been trimmed.
func pastIsFixed(e *event) string {
	if e.has("--replace") {
		return ""
	}
	then := e.db.past[e.r.IntN(len(e.db.past))]
	got := e.read(e.path(e.step.db), "--at", strconv.Itoa(then.rev))
	if got.data == nil {
		if then.rev < e.db.trimmedTo || e.has("--keep") {
			return ""
		}
		return fmt.Sprintf("revision %d cannot be read", then.rev)
	}
	if diff := difference(e.reliable(then.data), e.reliable(got.data)); diff != "" {
		return fmt.Sprintf("at revision %d, %s", then.rev, diff)
	}
	return ""
}

// goingBackArrives checks that undo --at and restore give the selected keys their values from that
// revision or snapshot, and leave the other keys alone.
func goingBackArrives(e *event) string {
	goesBack := e.is("restore") || (e.is("undo") && e.has("--at"))
	if !goesBack || e.result.status != exit.Yes {
		return ""
	}

	then := e.db.snapshotState
	for _, past := range e.db.past {
		if strconv.Itoa(past.rev) == e.flag("--at") {
			then = past.state
		}
	}

	want := then.data
	if e.is("restore") && !e.has("--replace") {
		isSelected := func(n name) bool {
			return n.family == e.step.family && strings.HasPrefix(n.key, e.flag("--prefix")) && (!e.has("--key") || n.key == e.flag("--key"))
		}
		want = e.before.data.only(func(n name) bool { return !isSelected(n) || !e.has("--delete") })
		maps.Copy(want, then.data.only(isSelected))
	}
	return difference(e.reliable(want), e.reliable(e.after.data))
}

// patchApplies checks that importing the output of diff --patch turns one database into the other.
// If import refuses the patch, it must accept it after the commands that its hint suggests.
func patchApplies(e *event) string {
	w := e.clone()
	defer w.remove()
	path, peer := w.path(e.step.db), w.path(1-e.step.db)
	apply := invocation{args: words(path, "import", "--format", "kvsh"), stdin: w.run(path, "diff", "--patch", path, peer).out}
	if r := w.record(apply); r.status == exit.Refused {
		for line := range strings.Lines(r.errs) {
			if command, ok := strings.CutPrefix(line, notice.Indent+shellLine(words("kvsh", path))); ok {
				w.run(path, "-c", command)
			}
		}
		w.record(apply)
	}
	return difference(w.read(peer).data, w.read(path).data)
}

// copiesAreExact checks that an imported export, or a restored snapshot, has the same data as the
// database.
func copiesAreExact(e *event) string {
	dir := testenv.MemoryDir(e.t)
	defer os.RemoveAll(dir)
	path, copied := e.path(e.step.db), filepath.Join(dir, "copy.kv")
	way := words("jsonl", "json", "kvsh", "snapshot")[e.r.IntN(4)]
	if way == "snapshot" {
		e.run(path, "snapshot", "save", filepath.Join(dir, "copy.kvs"))
		e.run(copied, "restore", filepath.Join(dir, "copy.kvs"))
	} else {
		exported := e.run(path, "export", "--all", "--format", way)
		if exported.status == exit.BadInput || exported.status == exit.Usage { // the format cannot hold the data
			return ""
		}
		e.record(invocation{args: words(copied, "import", "--format", way), stdin: exported.out})
	}
	return difference(e.after.data, e.read(copied).data)
}

// readersAgree checks that count and list agree with export, and that kvsh check finds no damage.
func readersAgree(e *event) string {
	start := append(words(e.path(e.step.db)), familyFlag(e.step.family)...)
	var keys strings.Builder
	names := changedNames(nil, e.after.data.only(func(n name) bool { return n.family == e.step.family }))
	for _, n := range names {
		keys.WriteString(n.key + "\x00")
	}
	if got := e.run(slices.Concat(start, words("count"))...).out; strings.TrimSpace(got) != strconv.Itoa(len(names)) {
		return fmt.Sprintf("count prints %q for %q", got, names)
	}
	if got := e.run(slices.Concat(start, words("list", "-0"))...).out; got != keys.String() {
		return fmt.Sprintf("list prints %q for %q", got, names)
	}
	if e.server == "" && e.run(e.path(e.step.db), "check", "--deep").status != exit.Yes {
		return "check fails"
	}
	return ""
}

// secretsStaySecret checks that a secret can be read, that its plain text is neither shown nor
// stored, and that ordinary writes do not replace it with plain text. The plain text of a generated
// secret begins with "hush0"; see generator.token.
func secretsStaySecret(e *event) string {
	if shown := fmt.Sprint(e.result, e.dry, e.drySeen); strings.Contains(shown, "hush0") {
		return "the plain text was shown: " + shown
	}

	// These commands may bring back a plain value. A step of several commands may delete the secret
	// first.
	bringsBack := e.is("undo", "redo", "restore", "sync", "conflicts", "")
	for n, entry := range e.after.data {
		if entry.isSecret() && !strings.HasPrefix(e.plain[entry.value], "hush") {
			return fmt.Sprintf("%q cannot be decrypted", n)
		}
		if e.before.data[n].isSecret() && !entry.isSecret() && !bringsBack {
			return fmt.Sprintf("plain text replaced the secret %q", n)
		}
	}
	for path, content := range e.files(e.dir) {
		if strings.Contains(content, "hush0") {
			return "the plain text is in " + path
		}
	}
	return ""
}

// syncConverges checks that the two databases are equal after a sync, and that each key has a value
// that one of them had.
func syncConverges(e *event) string {
	if !e.is("sync") {
		return ""
	}
	isSynced := func(n name) bool { return e.step.family == "" || n.family == e.step.family }
	now := e.after.data.only(isSynced)
	for n, entry := range now {
		if entry != e.before.data[n] && entry != e.peerBefore.data[n] {
			return fmt.Sprintf("%q has the value of neither side", n)
		}
	}
	return difference(now, e.databases[1-e.step.db].now.data.only(isSynced))
}

// replicaEqualsSource checks that the replica equals its source after send, unless send has refused
// and suggested --replace.
func replicaEqualsSource(e *event) string {
	if !e.is("send") || (e.result.status != exit.Yes && strings.Contains(e.result.errs, "--replace")) {
		return ""
	}
	return difference(e.after.data, e.read(e.path(e.step.db)+"-replica.kv").data)
}

// forgetErases checks that, after forget, no file of the database contains a value that only the
// forgotten key had.
func forgetErases(e *event) string {
	if !e.is("forget") || e.result.status != exit.Yes {
		return ""
	}
	if left := unerased(e, e.world); len(left) > 0 {
		return fmt.Sprintf("%q is still in the files", left)
	}
	return ""
}

// unerased returns the tokens (unique parts of values) that the forget of an event should have
// erased, and that are still in the files of w.
func unerased(e *event, w *world) (left []string) {
	forgotten := name{e.step.family, e.words[len(e.words)-1]}
	token := regexp.MustCompile(`val\d{5}x`)

	// own collects every value that the key has had. kept collects the values that may remain: the
	// key's current value, and all values of other keys, to which cp or mv may have taken a token.
	kept := e.after.data[forgotten].value
	var own string
	for _, past := range slices.Concat(e.databases[0].past, e.databases[1].past) {
		for n, entry := range past.data {
			if n == forgotten {
				own += entry.value
			} else {
				kept += entry.value
			}
		}
	}

	files := fmt.Sprint(w.files(w.path(e.step.db)))
	for _, t := range slices.Compact(token.FindAllString(own, -1)) {
		if strings.Contains(files, t) && !strings.Contains(kept, t) {
			left = append(left, t)
		}
	}
	return left
}
