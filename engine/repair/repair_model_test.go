package repair_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/scripts/search"
)

// A timeline is the true history of one copy of a database: its state after each commit, oldest first. Revisions may be skipped.
type timeline []moment

// A moment is the state of a database from a revision on.
type moment struct {
	rev   engine.Rev
	state map[string]string
}

// emptyTimeline returns the timeline of a database without commits.
func emptyTimeline() timeline { return timeline{{state: map[string]string{}}} }

func (h timeline) newest() map[string]string { return h[len(h)-1].state }
func (h timeline) rev() engine.Rev           { return h[len(h)-1].rev }

// at returns the state at a revision.
func (h timeline) at(rev engine.Rev) map[string]string {
	for _, m := range slices.Backward(h) {
		if m.rev <= rev {
			return m.state
		}
	}
	return nil
}

// changes reports whether one of the revisions from first to last changed a key.
func (h timeline) changes(key string, first, last engine.Rev) bool {
	for i := 1; i < len(h); i++ {
		if first <= h[i].rev && h[i].rev <= last && h[i].state[key] != h[i-1].state[key] {
			return true
		}
	}
	return false
}

// A world is a database, its copies and their snapshots. Every commit gets a time and values of its own.
type world struct {
	t         *testing.T
	root      string
	path      string // of the database
	truth     timeline
	snapshots []string
	states    map[string]map[string]string // by snapshot
	ticks     int
	padding   int            // bytes added to each value, so that a table can have several blocks
	sizes     testhook.Sizes // zero: the real thresholds
	steps     []string       // what happened, for the message of a failure
}

func newWorld(t *testing.T) *world {
	root, err := os.MkdirTemp("/dev/shm", "kvsh-test-")
	if err != nil {
		root = t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	return &world{t: t, root: root, path: filepath.Join(root, "db"), truth: emptyTimeline(), states: make(map[string]map[string]string)}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("%v, after:\n%s", err, strings.Join(w.steps, "\n"))
	}
}

func (w *world) logf(format string, args ...any) {
	w.steps = append(w.steps, fmt.Sprintf(format, args...))
}

func (w *world) now() time.Time { return time.Unix(1_700_000_000+int64(w.ticks), 0) }

// newPath returns an unused path.
func (w *world) newPath(kind string) string {
	w.ticks++
	return filepath.Join(w.root, fmt.Sprint(kind, w.ticks))
}

func (w *world) with(path string, f func(*local.DB) error) {
	w.t.Helper()
	db, err := local.Open(path, localtest.WithSizes(local.Options{Now: w.now, Author: "test"}, w.sizes))
	w.must(err)
	w.must(errors.Join(f(db), db.Close()))
}

// commit sets keys to new values, deletes those that begin with "-", and returns the longer timeline. A key that begins with "~"
// gets a value that lasts until the next call of expire.
func (w *world) commit(path string, h timeline, keys ...string) timeline {
	w.ticks++
	w.logf("%s: write %v", filepath.Base(path), keys)
	state := maps.Clone(h.newest())
	writes := func(yield func(engine.Write, error) bool) {
		for _, key := range keys {
			key, isDelete := strings.CutPrefix(key, "-")
			key, hasTTL := strings.CutPrefix(key, "~")
			write := engine.Write{Key: key, Delete: isDelete}
			delete(state, key)
			if !isDelete {
				state[key] = fmt.Sprint("value", w.ticks, strings.Repeat(".", w.padding))
				if hasTTL {
					state[key], write.Expires = "~"+state[key], w.now().Add(ttlTicks*time.Second)
				}
				write.Value = []byte(state[key])
			}
			if !yield(write, nil) {
				return
			}
		}
	}
	var rev engine.Rev
	w.with(path, func(db *local.DB) (err error) {
		if _, err = db.Load(w.t.Context(), writes, engine.Replace); err == nil {
			rev, err = engine.NewestRev(w.t.Context(), db)
		}
		return err
	})
	w.logf("  as revision %d", rev)
	return append(slices.Clip(h), moment{rev, state})
}

func (w *world) write(keys ...string) { w.truth = w.commit(w.path, w.truth, keys...) }

// ttlTicks is a TTL that outlasts any number of ordinary steps.
const ttlTicks = 10_000

// expire waits until all keys with a TTL have expired.
func (w *world) expire() {
	w.logf("keys expire")
	w.ticks += ttlTicks
	state := maps.Clone(w.truth.newest())
	maps.DeleteFunc(state, func(_, value string) bool { return strings.HasPrefix(value, "~") })
	w.setNewest(state)
}

// setNewest changes the true state without a commit.
func (w *world) setNewest(state map[string]string) {
	w.truth = append(slices.Clone(w.truth[:len(w.truth)-1]), moment{w.truth.rev(), state})
}

// importTable sets a key to a value so large that it goes to a table of its own instead of the log.
func (w *world) importTable(key string) {
	padding := w.padding
	w.padding = 1 << 20
	w.write(key)
	w.padding = padding
}

// commitRandom makes one to three random commits.
func (w *world) commitRandom(r *rand.Rand, path string, h timeline) timeline {
	for range 1 + r.IntN(3) {
		var keys []string
		for _, i := range r.Perm(8)[:1+r.IntN(3)] {
			key := fmt.Sprint("k", i)
			if _, ok := h.newest()[key]; ok && r.IntN(3) == 0 {
				key = "-" + key
			}
			keys = append(keys, key)
		}
		h = w.commit(path, h, keys...)
	}
	return h
}

func (w *world) save(path string, h timeline) string {
	file := w.newPath("snapshot")
	w.logf("%s: %s at revision %d", filepath.Base(path), filepath.Base(file), h.rev())
	w.with(path, func(db *local.DB) error {
		_, err := db.Snapshot(w.t.Context(), file)
		return err
	})
	w.snapshots = append(w.snapshots, file)
	w.states[file] = h.newest()
	return file
}

// copyOf copies the files of a database, like cp -r.
func (w *world) copyOf(path string) string {
	to := w.newPath("copy")
	w.logf("%s is a copy of %s", filepath.Base(to), filepath.Base(path))
	w.must(os.CopyFS(to, os.DirFS(path)))
	return to
}

func (w *world) putBack(path string, h timeline) {
	w.logf("put back %s", filepath.Base(path))
	w.must(os.RemoveAll(w.path))
	w.must(os.CopyFS(w.path, os.DirFS(path)))
	w.truth = h
}

func (w *world) compact(keep time.Duration) {
	w.ticks++
	w.logf("compact, keeping %v", keep)
	w.with(w.path, func(db *local.DB) error { return db.Compact(w.t.Context(), local.CompactOptions{Keep: &keep}) })
}

// restore replaces the database with a snapshot, whose state gets a new revision.
func (w *world) restore(file string) {
	w.ticks++
	w.logf("restore %s", filepath.Base(file))
	_, _, err := backup.RestoreInPlace(w.t.Context(), file, w.path, backup.Options{Now: w.now})
	w.must(err)
	_, rev := w.read(w.path)
	w.truth = append(slices.Clip(w.truth), moment{rev, w.states[file]})
}

func (w *world) read(path string) (state map[string]string, rev engine.Rev) {
	state = make(map[string]string)
	w.with(path, func(db *local.DB) error {
		return db.View(w.t.Context(), func(tx engine.Tx) error {
			rev = tx.Rev()
			for e, err := range tx.Scan(engine.Range{}) {
				if err != nil {
					return err
				}
				state[strings.Clone(e.Key)] = string(e.Value)
			}
			return nil
		})
	})
	return state, rev
}

// live makes a random history. If canDiverge is false, there is only one timeline.
func (w *world) live(r *rand.Rand, canDiverge bool) {
	w.padding = []int{0, 0, 6000}[r.IntN(3)]
	w.truth = w.commitRandom(r, w.path, w.truth)
	old, oldTruth := w.copyOf(w.path), w.truth
	for range 2 + r.IntN(10) {
		switch step := r.IntN(16); {
		case step < 3:
			w.save(w.path, w.truth)
		case step < 5:
			w.compact([]time.Duration{0, 3 * time.Second, time.Hour, time.Hour}[r.IntN(4)])
		case step == 5 && r.IntN(4) == 0:
			w.importTable(fmt.Sprint("k", r.IntN(8)))
		case step < 9 || !canDiverge:
			w.truth = w.commitRandom(r, w.path, w.truth)
		case step == 9:
			old, oldTruth = w.copyOf(w.path), w.truth
		case step < 12:
			w.save(w.path, w.truth)
			w.putBack(old, oldTruth)
			w.truth = w.commitRandom(r, w.path, w.truth)
		case step < 14:
			side := w.copyOf(w.path)
			w.save(side, w.commitRandom(r, side, w.truth))
		case step == 14 && len(w.snapshots) > 0:
			w.restore(w.snapshots[r.IntN(len(w.snapshots))])
		case len(w.snapshots) > 0:
			file, side := w.snapshots[r.IntN(len(w.snapshots))], w.newPath("restored")
			_, err := backup.Restore(w.t.Context(), file, side, backup.Options{Now: w.now})
			w.must(err)
			w.save(side, w.commitRandom(r, side, timeline{{state: w.states[file]}}))
		}
	}
	if canDiverge && r.IntN(3) == 0 {
		foreign := w.newPath("foreign")
		w.save(foreign, w.commitRandom(r, foreign, emptyTimeline()))
	}
}

// files returns the files with data in the database at path. Tables are sorted by size, because their names are random.
func (w *world) files(path string) (files []string) {
	for _, pattern := range []string{"MANIFEST*", log.MarkFile, log.Dir + "/*", log.HistoryDir + "/*", table.Dir + "/*"} {
		found, err := fs.Glob(os.DirFS(path), pattern)
		w.must(err)
		if strings.HasPrefix(pattern, table.Dir) {
			slices.SortFunc(found, func(a, b string) int { return len(w.load(path, a)) - len(w.load(path, b)) })
		}
		files = append(files, found...)
	}
	return files
}

func (w *world) load(path, name string) []byte {
	data, err := os.ReadFile(filepath.Join(path, name))
	w.must(err)
	return data
}

func (w *world) store(path, name string, data []byte) {
	w.must(os.WriteFile(filepath.Join(path, name), data, 0o600))
}

// storeDamaged is like store, but also destroys the parity that could undo the change.
func (w *world) storeDamaged(path, name string, data []byte) {
	w.store(path, name, data)
	fixture.DestroyParity(w.t, filepath.Join(path, name))
}

// dataSize returns the size of a file without the parity of a table.
func dataSize(data []byte) int { return tabletest.FooterEnd(data) }

// damage damages a random file of the database at path, or removes all files of one kind.
func (w *world) damage(r *rand.Rand, path string) {
	files := w.files(path)
	if len(files) == 0 {
		return
	}
	name := files[max(r.IntN(len(files)), r.IntN(len(files)))]
	data := w.load(path, name)
	at := int(r.Float64() * float64(dataSize(data)))

	// Leave the parity in a quarter of the cases, so that rebuilt files meet with other damage.
	store := w.storeDamaged
	if at%4 == 0 {
		store = w.store
	}
	switch kind := r.IntN(8); {
	case kind == 0:
		w.logf("remove everything like %s", name)
		for _, other := range files {
			if other[:3] == name[:3] {
				w.must(os.Remove(filepath.Join(path, other)))
			}
		}
	case kind == 1 || len(data) == 0:
		w.logf("remove %s", name)
		w.must(os.Remove(filepath.Join(path, name)))
	case kind == 2:
		w.logf("cut %s at %d", name, at)
		store(path, name, data[:at])
	case kind < 5:
		end := min(at+1+r.IntN(150), len(data))
		w.logf("zero %s from %d to %d", name, at, end)
		clear(data[at:end])
		store(path, name, data)
	default:
		w.logf("flip a bit of %s at %d", name, at)
		data[at] ^= 1 << r.IntN(8)
		store(path, name, data)
	}
}

// repairAnyway repairs the database at path and accepts any loss. It returns nil if the repair refuses the snapshots, or finds no
// database.
func (w *world) repairAnyway(path string, o repair.Options) *repair.Plan {
	w.t.Helper()
	o.Now = w.now
	plan, err := repair.InPlace(w.t.Context(), nil, path, o)
	if loss, ok := errors.AsType[*repair.LossError](err); ok {
		o.AcceptLoss = loss.Plan.LossN
		plan, err = repair.InPlace(w.t.Context(), nil, path, o)
	}
	if errors.Is(err, repair.ErrNoSnapshot) || errors.Is(err, engine.ErrInvalid) || errors.Is(err, engine.ErrNoDatabase) {
		return nil
	}
	w.must(err)
	return plan
}

// repair repairs the database at path, accepting any loss, and checks that the plan admits every wrong key. It returns nil
// if the repair refuses the snapshots, or finds no database.
func (w *world) repair(path string, o repair.Options) *repair.Plan {
	w.t.Helper()
	plan := w.repairAnyway(path, o)
	if plan == nil {
		return nil
	}
	for _, l := range plan.Losses {
		w.logf("loses %d of revisions %d to %d: %s: %s", l.N, l.First, l.Last, l.File, l.Reason)
	}
	for _, l := range plan.Lost {
		w.logf("key %s falls back to %.12q, unproven: %t", l.Key, l.Value, l.Unproven)
	}
	got, _ := w.read(path)
	want := w.truth.newest()
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))) {
		if got[key] != want[key] && !w.admits(plan, key, got[key]) {
			w.must(fmt.Errorf("key %s = %.12q, want %.12q, and the plan does not admit it", key, got[key], want[key]))
		}
	}
	if !plan.Nothing() && (plan.LossN > 0 || plan.EndUnknown) {
		w.with(path, func(db *local.DB) error {
			gaps, err := db.Gaps(w.t.Context())
			for _, l := range plan.Losses {
				if l.Unproven && !slices.ContainsFunc(gaps, func(g engine.Gap) bool { return g.Unproven && g.Has(plan.Rev) }) {
					return fmt.Errorf("gaps after an unproven repair = %+v, want one with the newest revision", gaps)
				}
			}
			return err
		})
	}
	return plan
}

// admits reports whether a plan warns that a key may have a wrong value. An empty value means that the key is missing.
func (w *world) admits(plan *repair.Plan, key, value string) bool {
	if slices.ContainsFunc(plan.Warnings, func(warning string) bool { return strings.Contains(warning, strconv.Quote(key)) }) {
		return true
	}
	isOurs := value == "" || slices.ContainsFunc(w.truth, func(m moment) bool { return m.state[key] == value })
	for _, l := range plan.Lost {
		if l.Key == key {
			return string(l.Value) == value && (isOurs || l.Unproven)
		}
	}
	if !isOurs {
		return false // the plan must name every value from another history
	}
	if plan.EndUnknown && w.truth.changes(key, plan.Rev+1, engine.Newest) {
		return true
	}
	return slices.ContainsFunc(plan.Losses, func(l repair.Loss) bool {
		switch {
		case l.Unproven:
			return !plan.Complete
		case strings.HasPrefix(l.File, table.Dir):
			return value == "" && l.Has(table.AppendKey(nil, "", key))
		case l.File == manifest.File:
			return strings.Contains(l.Reason, "may be back")
		case l.File == log.MarkFile || strings.Contains(l.Reason, log.MarkFile):
			return w.truth.changes(key, l.First, engine.Newest)
		}
		return w.truth.changes(key, l.First, l.Last)
	})
}

// Whatever the history, the snapshots and the damage, a repair either restores the true state or admits every wrong key.
func TestRepairAdmitsEveryWrongKey(t *testing.T) {
	search.Rounds(t, 16, func(t *testing.T, r *rand.Rand) {
		w := newWorld(t)
		defer os.RemoveAll(w.root)
		w.live(r, true)
		history := slices.Clip(w.steps)
		for range 6 {
			w.steps = history
			path := w.copyOf(w.path)
			for range 1 + max(0, r.IntN(6)-2) {
				w.damage(r, path)
			}
			o := repair.Options{AnyOf: w.snapshots}
			if r.IntN(2) == 0 {
				o = repair.Options{From: slices.DeleteFunc(slices.Clone(w.snapshots), func(string) bool { return r.IntN(2) == 0 })}
			}
			w.logf("repair from %v, or any of %v", o.From, o.AnyOf)
			w.repair(path, o)
		}
	})
}

// One flipped bit in anything that the database's own snapshot covers is repaired without loss and without doubt.
func TestOwnSnapshotRepairsOneFlip(t *testing.T) {
	search.Rounds(t, 6, func(t *testing.T, r *rand.Rand) {
		w := newWorld(t)
		defer os.RemoveAll(w.root)
		w.live(r, r.IntN(2) == 0)
		w.truth = w.commitRandom(r, w.path, w.truth)
		w.save(w.path, w.truth)
		covered := make(map[string]int)
		for _, name := range w.files(w.path) {
			if size := dataSize(w.load(w.path, name)); size > 0 && name != log.MarkFile {
				covered[name] = size
			}
		}
		names := slices.DeleteFunc(w.files(w.path), func(name string) bool { return covered[name] == 0 })
		w.truth = w.commitRandom(r, w.path, w.truth)
		history := slices.Clip(w.steps)
		for range 6 {
			w.steps = history
			path, name := w.copyOf(w.path), names[r.IntN(len(names))]
			data, at := w.load(path, name), int(r.Float64()*float64(covered[name]))
			w.logf("flip a bit of %s at %d", name, at)
			data[at] ^= 1 << r.IntN(8)
			w.storeDamaged(path, name, data)
			if plan := w.repair(path, repair.Options{AnyOf: w.snapshots}); plan == nil || plan.LossN != 0 {
				w.must(errors.New("want a repair without loss"))
			}
		}
	})
}
