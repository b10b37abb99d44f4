//go:build linux

package blackbox

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/repl/screentest"
	"kvsh/scripts/testenv"
)

// This file builds the random states in which TestLawErasure erases, and reads them back. A state
// is a home directory with these files:
//
//	test.kv, test-old-*.kv        the database, and the old copies that restores have kept
//	replica.kv, replica-old-*.kv  its replica, which may lag or have a longer history
//	test.kv.new, other.kv         other databases of the user, with the same keys
//	notes.txt, test.kv/notes.txt  and other plain files of the user
//	.local/state/kvsh             the history of the shell, for test.kv and other.kv
//
// A text is a value without its final newline. Most texts are unique, so that a search of the files
// finds only their copies. The others are commonTexts.

// commonTexts are values that unrelated keys and commands have too.
var commonTexts = []string{"true", "8080"}

// orderPrefix begins the values that a crash has left only in quarantine/.
const orderPrefix = "paid-order-"

func textOf(value string) string { return strings.TrimSuffix(value, "\n") }

type familyKey struct{ family, key string }

var (
	erasureFamilies = []string{"e", "f"}
	erasureNames    = []string{"key-a", "key-b", "key-c"}
)

// spareName is the key with the secret that cp or mv puts over another key.
const spareName = "spare"

// An erasureWorld is a home directory, and what the test knows about its past.
type erasureWorld struct {
	t        *testing.T
	r        *rand.Rand
	home     string
	db       db
	snapshot string        // the latest one, which is outside home
	commands []string      // all so far, for the report of a failure
	took     time.Duration // by the latest erasure that ran to its end

	history []storedVersion             // of the database itself
	current map[familyKey]storedVersion // the keys that exist in it
	trails  map[string]*trail           // by text
	typed   map[string]typedLine        // by the line
}

// A trail says where a text has been.
type trail struct {
	lastKey familyKey

	// movedFrom has, for each key, the keys from which a rename has brought the text.
	movedFrom map[familyKey][]familyKey

	// isRepeated means that the text was written to lastKey more than once. A rename takes only the
	// last of these versions along.
	isRepeated bool

	// isScattered means that renames do not lead from lastKey to every version with the text, or
	// that the history no longer shows them.
	isScattered bool
}

// A typedLine is a command in the history of the shell.
type typedLine struct {
	isOwn  bool   // whether it was typed for the database, and not for other.kv
	setKey string // the key that it sets, if any
	text   string // the text that it contains, if any
}

func newErasureWorld(t *testing.T, r *rand.Rand) *erasureWorld {
	home := testenv.MemoryDir(t)
	w := &erasureWorld{
		t: t, r: r, home: home, db: db(filepath.Join(home, "test.kv")), took: 50 * time.Millisecond,
		trails: make(map[string]*trail), typed: make(map[string]typedLine),
	}
	w.must("set", "--secret", "first", "creates the identity")
	w.must("-d", w.path("other.kv"), "--cf", "e", "mset", "key-a", "true", "key-b", "8080")
	w.save()
	w.send()
	return w
}

func (w *erasureWorld) path(name string) string { return filepath.Join(w.home, name) }

func (w *erasureWorld) run(stdin string, args ...string) result {
	w.t.Helper()
	r := w.db.run(w.t, stdin, args...)
	w.record("", stdin, args)
	return r
}

func (w *erasureWorld) record(remark, stdin string, args []string) {
	line := remark + describe(args)
	if stdin != "" {
		line += " < " + describe([]string{stdin})
	}
	w.commands = append(w.commands, strings.ReplaceAll(line, w.home+"/", ""))
}

func (w *erasureWorld) must(args ...string) {
	w.t.Helper()
	if r := w.run("", args...); r.code != 0 {
		w.t.Fatalf("kvsh %s = %d: %s", describe(args), r.code, r.stderr)
	}
}

func (w *erasureWorld) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func oneOf[T any](r *rand.Rand, choices []T) T { return choices[r.IntN(len(choices))] }

// likelyKey returns a key that usually exists.
func (w *erasureWorld) likelyKey() (k familyKey) {
	for range 4 {
		k = familyKey{oneOf(w.r, erasureFamilies), oneOf(w.r, erasureNames)}
		if _, exists := w.current[k]; exists {
			break
		}
	}
	return k
}

func (w *erasureWorld) newText() string { return "text-" + text(w.r, 12) }

// valueOf returns one of the two values that have a text.
func (w *erasureWorld) valueOf(text string) string { return text + oneOf(w.r, []string{"", "", "\n"}) }

// set writes a plain value, also over a secret.
func (w *erasureWorld) set(k familyKey, value string) {
	if w.current[k].isSecret() {
		w.must("--cf", k.family, "del", k.key)
	}
	w.must("--cf", k.family, "set", k.key, value)
	w.observe(anyWrite)
}

// step changes the state at random. Some of its commands may be refused, as for a missing key.
func (w *erasureWorld) step() {
	k, other := w.likelyKey(), oneOf(w.r, erasureNames)
	kind := anyWrite
	switch n := w.r.IntN(26); {
	case n < 5:
		w.set(familyKey{k.family, other}, w.valueOf(w.newText()))
	case n < 7:
		w.set(k, oneOf(w.r, commonTexts))
	case n < 10:
		if texts := w.plainTexts(k); len(texts) > 0 {
			w.set(k, w.valueOf(oneOf(w.r, texts)))
		}
	case n < 15:
		w.run("", "--cf", k.family, oneOf(w.r, []string{"mv", "mv", "mv", "cp"}), "-f", k.key, other)
		if w.current[k].isSecret() {
			// The secret may have erased its text. The replica must not do that in a later erasure.
			w.send()
		}
	case n < 16:
		w.run("", "--cf", k.family, "del", k.key)
	case n < 17:
		w.run("", "--cf", k.family, "expire", k.key, "9d")
		kind = newExpiry
	case n < 19:
		w.run("", "undo", "-y")
	case n < 20:
		w.must("compact")
	case n < 21:
		w.trim()
	case n < 22:
		w.send()
	case n < 24:
		w.save()
	default:
		w.restore()
	}
	w.observe(kind)
}

func (w *erasureWorld) send() { w.must("send", w.path("replica.kv")) }

func (w *erasureWorld) save() {
	w.snapshot = filepath.Join(w.t.TempDir(), "s.kvs")
	w.must("snapshot", "save", oneOf(w.r, []string{"--history", "--history=false"}), w.snapshot)
}

// restore turns the database into an old copy, and its replica too.
func (w *erasureWorld) restore() {
	if w.r.IntN(2) == 0 {
		w.save()
	}
	w.must("restore", "-y", "--replace", w.snapshot)
	w.send()
	w.observe(restored)
}

// trim drops the history of the database, which its replica keeps.
func (w *erasureWorld) trim() {
	w.send()
	w.must("compact", "-y", "--keep", "0s")
	for _, trail := range w.trails {
		trail.isScattered = trail.isScattered || len(trail.movedFrom) > 0
	}
}

// A writeKind tells observe why a key may have got a text that it had before.
type writeKind int

const (
	anyWrite writeKind = iota
	newExpiry
	restored
)

// observe updates w.history, w.current and the trails after a command. A command has renamed a key
// if it has deleted it, and given its value to another key.
func (w *erasureWorld) observe(kind writeKind) {
	before := w.current
	w.history = w.versionsIn(string(w.db))
	w.current = currentOf(w.history)
	for k, v := range w.current {
		if v.sameWrite(before[k]) || kind == newExpiry {
			continue
		}
		t, isKnown := w.trails[v.text()]
		if !isKnown {
			w.trails[v.text()] = &trail{lastKey: k, movedFrom: make(map[familyKey][]familyKey)}
			continue
		}

		isMoved := false
		for from, old := range before {
			if _, exists := w.current[from]; !exists && old.value == v.value && kind != restored {
				t.movedFrom[k] = append(t.movedFrom[k], from)
				isMoved = isMoved || from == t.lastKey
			}
		}
		switch {
		case k == t.lastKey:
			t.isRepeated = t.isRepeated || kind != restored
		case !isMoved || t.isRepeated:
			t.isScattered = true
		}
		t.lastKey = k
	}
}

// leadsTo reports whether renames have brought the text from one key to another.
func (t *trail) leadsTo(from, to familyKey) bool {
	reached := []familyKey{to}
	for i := 0; i < len(reached); i++ {
		for _, k := range t.movedFrom[reached[i]] {
			if !slices.Contains(reached, k) {
				reached = append(reached, k)
			}
		}
	}
	return slices.Contains(reached, from)
}

// addUserFiles puts files of the user beside the database and into it.
func (w *erasureWorld) addUserFiles() {
	for _, name := range []string{"notes.txt", "test.kv.bak", "test.kv/notes.txt", "test.kv/quarantine/notes.txt"} {
		w.check(os.MkdirAll(filepath.Dir(w.path(name)), 0o700))
		w.check(os.WriteFile(w.path(name), []byte(w.newText()), 0o600))
	}
}

// addNextDatabase writes to a database that the user prepares under the name test.kv.new.
func (w *erasureWorld) addNextDatabase(k familyKey) {
	w.must("-d", w.path("test.kv.new"), "--cf", k.family, "set", k.key, w.newText())
}

// quarantineOrder leaves a write in quarantine/, as a kill before its acknowledgement does.
func (w *erasureWorld) quarantineOrder() {
	w.must("set", "counter", "1") // An earlier kill may have left a tail of its own.
	mark, err := os.ReadFile(w.path("test.kv/MARK"))
	w.check(err)
	order := orderPrefix + text(w.r, 12)
	w.must("set", "order", order)
	w.check(os.WriteFile(w.path("test.kv/MARK"), mark, 0o600))
	w.must("set", "counter", "2")
	if fileWith(w.t, w.path("test.kv/quarantine"), order) == "" {
		w.t.Fatalf("quarantine/ lacks %q", order)
	}
}

// typeAbout types commands with a key and a text into the shells of both databases, and commands
// that have nothing to do with them.
func (w *erasureWorld) typeAbout(k familyKey, text string) {
	unrelated := w.newText()
	w.typeIn(w.db, map[string]typedLine{
		"begin; set " + k.key + " " + text + "; rollback": {setKey: k.key, text: text},

		"grep " + text:      {text: text},
		"grep " + unrelated: {text: unrelated},
		"exists " + k.key:   {},
		"list --limit 8080": {text: "8080"},
		"grep true":         {text: "true"},
	})
	w.typeIn(db(w.path("other.kv")), map[string]typedLine{
		"set " + k.key + " " + unrelated: {setKey: k.key, text: unrelated},
		"set " + k.key + " true":         {setKey: k.key, text: "true"},

		"set debug true":       {setKey: "debug", text: "true"},
		"list -v --limit 8080": {text: "8080"},
	})
}

func (w *erasureWorld) typeIn(d db, lines map[string]typedLine) {
	c := d.command(w.t.Context())
	c.Env = append(c.Env, "TERM=xterm")
	term := screentest.Start(w.t, 120, 50, c)
	for line, typed := range lines {
		typed.isOwn = d == w.db
		w.typed[line] = typed
		term.Finish(line + "\r")
	}
	term.Finish("\x04")
	_ = c.Wait() // The shell exits with the status of its last command.

	saved, err := os.ReadFile(w.path(shellHistory))
	w.check(err)
	for line := range lines {
		if !slices.Contains(linesOf(string(saved)), line) {
			w.t.Fatalf("the history of the shell lacks %q", line)
		}
	}
}

const shellHistory = ".local/state/kvsh/history"

// linesOf returns the commands in a history file of the shell.
func linesOf(content string) (lines []string) {
	for line := range strings.Lines(content) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines
}

// A storedVersion is a write in the history of one of the stores.
type storedVersion struct {
	store string // the name of its directory
	familyKey
	rev       engine.Rev
	stamp     engine.Stamp
	value     string
	expires   int64 // in Unix milliseconds
	isDeleted bool
}

func (v storedVersion) text() string { return textOf(v.value) }

// isSecret relies on the fact that the test writes only two kinds of plain text.
func (v storedVersion) isSecret() bool {
	return v.value != "" && !strings.HasPrefix(v.value, "text-") && !slices.Contains(commonTexts, v.text())
}

// sameWrite reports whether two versions are the same write, in any stores.
func (v storedVersion) sameWrite(other storedVersion) bool {
	return v.familyKey == other.familyKey && v.stamp == other.stamp && v.value == other.value
}

// A homeState is the content of the home directory at one time.
type homeState struct {
	versions []storedVersion   // of the database, the replica and their old copies
	files    map[string]string // by the path below the home directory
}

func (w *erasureWorld) read() homeState {
	s := homeState{files: w.readFiles()}
	for _, pattern := range []string{"test*.kv", "replica*.kv"} {
		paths, err := filepath.Glob(w.path(pattern))
		w.check(err)
		for _, path := range paths {
			s.versions = append(s.versions, w.versionsIn(path)...)
		}
	}
	return s
}

func (w *erasureWorld) readFiles() map[string]string {
	files := make(map[string]string)
	home := os.DirFS(w.home)
	w.check(fs.WalkDir(home, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := fs.ReadFile(home, path)
		files[path] = string(content)
		return err
	}))
	return files
}

// versionsIn returns the versions in the store at path, newest first for each key.
func (w *erasureWorld) versionsIn(path string) (all []storedVersion) {
	store, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		w.t.Fatalf("%s is not a whole database: %v", path, err)
	}
	defer store.Close()

	keys := []familyKey{{"", "first"}, {"", "counter"}}
	for _, family := range erasureFamilies {
		for _, name := range append([]string{spareName}, erasureNames...) {
			keys = append(keys, familyKey{family, name})
		}
	}
	for _, k := range keys {
		for e, err := range store.Versions(w.t.Context(), k.family, k.key) {
			w.check(err)
			all = append(all, storedVersion{filepath.Base(path), k, e.Rev, e.Stamp, string(e.Value), e.Expires.UnixMilli(), e.Deleted})
		}
	}
	return all
}

// currentOf returns the newest version of each key that exists, given the versions of one store.
func currentOf(versions []storedVersion) map[familyKey]storedVersion {
	current := make(map[familyKey]storedVersion)
	for _, v := range slices.Backward(versions) {
		current[v.familyKey] = v
		if v.isDeleted {
			delete(current, v.familyKey)
		}
	}
	return current
}

// in returns the versions of one store.
func (s homeState) in(store string) []storedVersion {
	return slices.DeleteFunc(slices.Clone(s.versions), func(v storedVersion) bool { return v.store != store })
}

// plainTexts returns the distinct plain texts of a key in the history of the database itself.
func (w *erasureWorld) plainTexts(k familyKey) (texts []string) {
	for _, v := range w.history {
		if v.familyKey == k && !v.isDeleted && !v.isSecret() && !slices.Contains(texts, v.text()) {
			texts = append(texts, v.text())
		}
	}
	return texts
}

// filesWith returns the files that contain a text, apart from the history of the shell.
func (s homeState) filesWith(text string) (paths []string) {
	for path, content := range s.files {
		if strings.Contains(content, text) && !strings.HasPrefix(path, shellHistory) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}
