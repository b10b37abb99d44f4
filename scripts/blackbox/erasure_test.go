//go:build linux

package blackbox

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/format/secret"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// After a forget, or the encryption of a plain value, no file of the database or of its old copies
// has the erased values, and all other values keep their history. That also holds if the command
// is killed, and then repeated.
func TestLawErasure(t *testing.T) {
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		w := &erasureWorld{
			t: t, r: r, db: db(filepath.Join(testenv.MemoryDir(t), "test.kv")),
			lastKey: map[string]familyKey{}, isForked: map[string]bool{}, sparedKey: map[string]familyKey{},
			took: 50 * time.Millisecond,
		}
		defer func() {
			if t.Failed() {
				t.Logf("the commands:\n%s", strings.Join(w.lines, "\n"))
			}
		}()
		w.must("set", "other", "1")
		w.save()
		for range 8 {
			for range 2 + r.IntN(9) {
				w.write()
			}
			w.erase()
		}
		w.must("check", "--deep")
	})
}

// An erasureWorld is a database in which each set writes a new value. So only a rename or a restore
// brings a value to a second place.
type erasureWorld struct {
	t        *testing.T
	r        *rand.Rand
	db       db
	snapshot string
	lines    []string      // the commands so far
	took     time.Duration // by the latest erasure

	// lastKey has the key that each value has had last. A value is forked if a restore has taken it
	// back to an earlier key, which owns it as much as the later one does.
	lastKey  map[string]familyKey
	isForked map[string]bool

	// sparedKey has the earlier key under which an encryption has spared a renamed value in an old
	// copy. That encryption erases the trace of the rename, so the value may stay under this key.
	sparedKey map[string]familyKey
}

type familyKey struct{ family, key string }

// A storedVersion is a value in the history of the database or of an old copy.
type storedVersion struct {
	path string
	familyKey
	rev   engine.Rev
	value string
}

func erasureKeys() []familyKey {
	return []familyKey{{"e", "a"}, {"e", "b"}, {"e", "c"}, {"f", "a"}, {"f", "b"}, {"f", "c"}}
}

func (w *erasureWorld) anyKey() familyKey { return erasureKeys()[w.r.IntN(len(erasureKeys()))] }

// likelyKey returns a key that usually exists.
func (w *erasureWorld) likelyKey() familyKey {
	k, current := w.anyKey(), w.current()
	for range 3 {
		if _, exists := current[k]; !exists {
			k = w.anyKey()
		}
	}
	return k
}

func (w *erasureWorld) run(stdin string, args ...string) result {
	w.lines = append(w.lines, describe(args)+" < "+stdin)
	return w.db.run(w.t, stdin, args...)
}

func (w *erasureWorld) must(args ...string) {
	if r := w.run("", args...); r.code != 0 {
		w.t.Fatalf("kvsh %s = %d: %s", describe(args), r.code, r.stderr)
	}
}

// write runs a command that erases nothing. It may be refused, as for a missing key.
func (w *erasureWorld) write() {
	k, value := w.likelyKey(), "value-"+text(w.r, 16)
	isRestore := false
	switch n := w.r.IntN(20); {
	case n < 7:
		k = w.anyKey()
		w.run("", "--cf", k.family, "set", k.key, value)
	case n < 12:
		w.run("", "--cf", k.family, "mv", "-f", k.key, w.anyKey().key)
	case n < 13:
		w.run("", "--cf", k.family, "del", k.key)
	case n < 14:
		w.run("", "--cf", k.family, "expire", k.key, "9d")
	case n < 15:
		before := w.versions()
		w.run(value, "--cf", k.family, "set", "--secret", k.key)
		w.checkKept(before, func(storedVersion) bool { return false })
	case n < 16:
		w.must("compact")
	case n < 18:
		w.save()
	default:
		if w.r.IntN(2) == 0 {
			w.save()
		}
		w.must("restore", "-y", "--replace", w.snapshot)
		isRestore = true
	}

	for k, value := range w.current() {
		if last, ok := w.lastKey[value]; ok && last != k && isRestore {
			w.isForked[value] = true
		}
		w.lastKey[value] = k
	}
}

func (w *erasureWorld) save() {
	w.snapshot = filepath.Join(w.t.TempDir(), "s.kvs")
	w.must("snapshot", "save", w.snapshot)
}

// erase forgets or encrypts a key, and checks the law.
func (w *erasureWorld) erase() {
	k, current := w.likelyKey(), w.current()
	plain, exists := current[k]
	stdin, kept := "", ""
	args := []string{"forget", "-y", k.key}
	switch n := w.r.IntN(4); {
	case n == 0:
		args, kept = append(args, "--keep-current"), plain
	case n > 1 && exists && !secret.Is([]byte(plain)):
		stdin, args = w.encryptingCommand(k.key, plain)
	}
	args = append([]string{"--cf", k.family}, args...)

	before := w.versions()
	isErased := make(map[string]bool)
	for _, v := range before {
		// With --keep-current, earlier versions with the current value are erased all the same.
		isErased[v.value] = isErased[v.value] || v.familyKey == k
	}

	isForget := slices.Contains(args, "forget")
	var spared []storedVersion
	if !isForget {
		spared = w.onlyInOldCopies(k, before)
	}

	for w.r.IntN(2) == 0 {
		w.runAndKill(stdin, args)
	}
	start := time.Now()
	r := w.run(stdin, args...)
	w.took = time.Since(start)
	if isNotFound := r.code == 1 && isForget; r.code != 0 && !isNotFound {
		w.t.Fatalf("kvsh %s = %d: %s", describe(args), r.code, r.stderr)
	}

	w.checkKept(before, func(v storedVersion) bool { return isErased[v.value] && !slices.Contains(spared, v) })
	w.checkGone(func(value string) bool {
		isSpared := slices.ContainsFunc(spared, func(v storedVersion) bool { return v.value == value })
		return isErased[value] && value != kept && !isSpared && w.lastKey[value] == k && !w.isForked[value]
	})

	for _, v := range spared {
		if w.lastKey[v.value] != k {
			w.sparedKey[v.value] = k
		}
	}

	after := w.current()
	if !isForget {
		if got := w.db.must(w.t, "", "--cf", k.family, "get", k.key); got != plain {
			w.t.Fatalf("the secret is %q, want %q", got, plain)
		}
		current[k], w.lastKey[after[k]] = after[k], k
	} else if kept == "" {
		delete(current, k)
	}
	if !maps.Equal(after, current) {
		w.t.Fatalf("the keys = %q, want %q", after, current)
	}
}

// onlyInOldCopies returns the current values of k in the old copies that k has never had in the
// database. An encryption is not confirmed, so it must spare them.
func (w *erasureWorld) onlyInOldCopies(k familyKey, all []storedVersion) (found []storedVersion) {
	for _, path := range w.paths() {
		w.eachVersion(path, func(of familyKey, e engine.Entry) bool {
			isInDatabase := slices.ContainsFunc(all, func(v storedVersion) bool {
				return v.path == string(w.db) && v.familyKey == k && v.value == string(e.Value)
			})
			if of == k && !e.Deleted && !isInDatabase {
				found = append(found, storedVersion{path, k, e.Rev, string(e.Value)})
			}
			return false
		})
	}
	return found
}

// encryptingCommand returns one of the commands that encrypt a value.
func (w *erasureWorld) encryptingCommand(key, plain string) (stdin string, args []string) {
	line := fmt.Sprintf("set --secret %s %s", key, plain)
	record := fmt.Sprintf(`{"key":%q,"value":%q}`+"\n", key, plain)
	switch w.r.IntN(6) {
	case 0:
		return line + "\nget " + key + "\n", nil
	case 1:
		return "", []string{"-c", "begin; " + line + "; commit"}
	case 2:
		return "", []string{"--atomic", "-c", line}
	case 3:
		return record, []string{"import", "--secret", "--format", "jsonl"}
	case 4:
		return record, []string{"import", "--secret", "--format", "jsonl", "--batch", "1"}
	}
	return plain, []string{"set", "--secret", key}
}

// runAndKill starts a command, and kills it at a random moment.
func (w *erasureWorld) runAndKill(stdin string, args []string) {
	w.lines = append(w.lines, "killed: "+describe(args))
	c := w.db.command(w.t.Context(), args...)
	c.Stdin = strings.NewReader(stdin)
	if err := c.Start(); err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(time.Duration(w.r.Float64() * float64(w.took)))
	_ = c.Process.Kill() // It may have ended.
	_ = c.Wait()
}

// checkKept fails if one of the earlier versions is missing, unless mayGo reports true for it.
func (w *erasureWorld) checkKept(before []storedVersion, mayGo func(storedVersion) bool) {
	after := w.versions()
	for _, v := range before {
		if !mayGo(v) && !slices.Contains(after, v) {
			w.t.Fatalf("the history has lost %+v", v)
		}
	}
}

// checkGone fails if a history or a file has a value for which mustGo reports true.
func (w *erasureWorld) checkGone(mustGo func(value string) bool) {
	for _, v := range w.versions() {
		isSpared := v.path != string(w.db) && w.sparedKey[v.value] == v.familyKey
		if mustGo(v.value) && !isSpared {
			w.t.Fatalf("the history still has %+v", v)
		}
	}
	for value := range w.lastKey {
		if !mustGo(value) {
			continue
		}
		dir := filepath.Dir(string(w.db))
		if _, isSpared := w.sparedKey[value]; isSpared {
			dir = string(w.db)
		}
		if file := fileWith(w.t, dir, value); file != "" {
			w.t.Fatalf("%s still has %q", file, value)
		}
	}
}

// fileWith returns a file below dir that contains text, or "".
func fileWith(t *testing.T, dir, text string) (file string) {
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		if bytes.Contains(content, []byte(text)) {
			file = path
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// paths returns the database and its old copies.
func (w *erasureWorld) paths() []string {
	paths, _ := filepath.Glob(strings.TrimSuffix(string(w.db), ".kv") + "*.kv")
	return paths
}

// versions returns the values in the histories of the database and of its old copies.
func (w *erasureWorld) versions() (all []storedVersion) {
	for _, path := range w.paths() {
		w.eachVersion(path, func(k familyKey, e engine.Entry) bool {
			if !e.Deleted {
				all = append(all, storedVersion{path, k, e.Rev, string(e.Value)})
			}
			return true
		})
	}
	return all
}

// current returns the values of the keys that exist.
func (w *erasureWorld) current() map[familyKey]string {
	values := make(map[familyKey]string)
	w.eachVersion(string(w.db), func(k familyKey, e engine.Entry) bool {
		if !e.Deleted {
			values[k] = string(e.Value)
		}
		return false
	})
	return values
}

// eachVersion calls f with the versions of each key, newest first, until f returns false.
func (w *erasureWorld) eachVersion(path string, f func(familyKey, engine.Entry) bool) {
	store, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		w.t.Fatal(err)
	}
	defer store.Close()
	for _, k := range erasureKeys() {
		for e, err := range store.Versions(w.t.Context(), k.family, k.key) {
			if err != nil {
				w.t.Fatal(err)
			}
			if !f(k, e) {
				break
			}
		}
	}
}

// A forget that is killed while it salvages a damaged old copy loses nothing that was readable.
func TestKillForgetBesideDamagedCopy(t *testing.T) {
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		w := &erasureWorld{t: t, r: r, db: db(filepath.Join(testenv.MemoryDir(t), "test.kv")), took: 50 * time.Millisecond}
		w.must("set", "pin", "erased-pin")
		w.save()
		w.must("-c", "set rent damaged-rent; set note only-here")
		w.must("restore", "-y", "--replace", w.snapshot)
		old := w.paths()[0]
		segment := fileWith(t, old, "damaged-rent")
		content, err := os.ReadFile(segment)
		if err == nil {
			err = os.WriteFile(segment, bytes.Replace(content, []byte("damaged-rent"), []byte("damaged-XXXX"), 1), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}

		args := []string{"forget", "-y", "pin"}
		for range 3 {
			w.runAndKill("", args)
		}
		if r := w.run("", args...); r.code > 1 {
			t.Fatalf("forget = %d: %s", r.code, r.stderr)
		}
		if file := fileWith(t, filepath.Dir(old), "erased-pin"); file != "" {
			t.Errorf("%s still has the value", file)
		}
		if got := db(old).must(t, "", "get", "note"); got != "only-here" {
			t.Errorf("in the old copy, note = %q, want only-here", got)
		}
	})
}

// Processes that encrypt different keys at the same time all succeed, also beside an old copy.
func TestEncryptingInParallel(t *testing.T) {
	d, snapshot := newDB(t), filepath.Join(t.TempDir(), "s.kvs")
	const keys = 6
	d.must(t, "creates the identity", "set", "--secret", "other")
	for i := range keys {
		d.must(t, "", "set", fmt.Sprint("k", i), fmt.Sprint("plain-text-", i))
	}
	d.must(t, "", "snapshot", "save", snapshot)
	d.must(t, "", "restore", "--replace", snapshot)

	var running sync.WaitGroup
	for i := range keys {
		running.Go(func() {
			if r := d.run(t, fmt.Sprint("plain-text-", i), "--wait", "2m", "set", "--secret", fmt.Sprint("k", i)); r.code != 0 {
				t.Errorf("set --secret k%d = %d: %s", i, r.code, r.stderr)
			}
		})
	}
	running.Wait()
	if file := fileWith(t, filepath.Dir(string(d)), "plain-text-"); file != "" {
		t.Errorf("%s still has a plain text", file)
	}
}

// A script erases a plain text before it waits for more input.
func TestCoprocessErasesBeforeItWaits(t *testing.T) {
	d := newDB(t)
	d.must(t, "", "set", "k", "plain-text")
	p := d.open(t)
	if _, err := p.ask("set --rev --secret k plain-text\n"); err != nil {
		t.Fatal(err)
	}
	if file := fileWith(t, string(d), "plain-text"); file != "" {
		t.Errorf("%s still has the plain text", file)
	}
	if err := p.wait(); err != nil {
		t.Error(err)
	}
}
