package backup_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/syncer"
	"kvsh/scripts/search"
)

// After any life, a save with history and a restore give the same log, and the same state at every kept revision. That holds even
// if another process trims the history during the save. The life goes on in the restored database.
func TestLawHistorySurvivesRestore(t *testing.T) {
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		l := newLife(t, r)
		defer l.close()
		for range 3 {
			l.steps(r.IntN(30))
			l.moveToBackup()
		}
	})
}

// A life does random things to a database.
type life struct {
	t       *testing.T
	r       *rand.Rand
	clock   *fixture.Clock
	options local.Options

	path, peerPath string
	db, peer       *local.DB
	handles        []*local.DB
}

func newLife(t *testing.T, r *rand.Rand) *life {
	l := &life{t: t, r: r, clock: fixture.NewClock()}
	sizes := testhook.Sizes{Segment: 500, Flush: 1500, MergeStep: 4000, Load: 1 << 20, Small: 100, Keep: 1 << 20}
	l.options = localtest.WithSizes(local.Options{Now: l.clock.Now}, sizes)
	l.peerPath = filepath.Join(fixture.Dir(t), "peer.kv")
	l.peer = l.handle(l.peerPath)
	l.open(filepath.Join(fixture.Dir(t), "first.kv"))
	l.write(l.db)
	return l
}

// newRestoredLife returns a life in a restored database, whose next write makes a fork.
func newRestoredLife(t *testing.T, r *rand.Rand) *life {
	l := newLife(t, r)
	l.steps(r.IntN(6))
	target := filepath.Join(fixture.Dir(t), "restored.kv")
	_, err := backup.Restore(t.Context(), saveHistory(t, l.db, func() {}).Path, target, optionsOf(l.options))
	must(t, err)
	l.open(target)
	return l
}

func (l *life) open(path string) {
	l.options.Author = fmt.Sprint("author", l.r.IntN(100))
	l.path, l.db = path, l.handle(path)
}

// handle opens a database until the life ends. A long search would run out of file descriptors before the test ends.
func (l *life) handle(path string) *local.DB {
	db := localtest.Open(l.t, path, l.options)
	l.handles = append(l.handles, db)
	return db
}

func (l *life) close() {
	for _, db := range l.handles {
		db.Close()
	}
}

func (l *life) steps(n int) {
	for range n {
		l.step()
	}
}

func (l *life) step() {
	t, ctx := l.t, l.t.Context()
	l.clock.Ms += 1 + l.r.Int64N(12*time.Hour.Milliseconds())
	switch l.r.IntN(14) {
	case 0:
		l.load()
	case 1:
		l.forget()
	case 2:
		l.write(l.peer)
		must(t, syncer.Sync(ctx, l.db, l.peer, syncer.Options{Once: true}))
	case 3:
		keep := time.Duration(l.r.IntN(5)) * 24 * time.Hour
		must(t, l.db.Compact(ctx, local.CompactOptions{Keep: &keep}))
	case 4:
		l.damageAndRepair()
	default:
		l.write(l.db)
	}
}

func (l *life) randomValue() []byte { return fmt.Appendf(nil, "<%d>", l.r.Uint64()) }

func (l *life) randomWrite() engine.Write {
	w := engine.Write{Family: []string{"", "other"}[l.r.IntN(2)], Key: fmt.Sprint("k", l.r.IntN(4)), Value: l.randomValue()}
	switch l.r.IntN(6) {
	case 0:
		w.Value, w.Delete = nil, true
	case 1:
		w.Expires = l.clock.Now().Add(time.Duration(1+l.r.IntN(72)) * time.Hour)
	case 2: // to the engine, a secret is a value with this prefix
		w.Value = append([]byte("kvsh-secret-v1:"), w.Value...)
	}
	return w
}

func (l *life) write(db *local.DB) {
	message := fmt.Sprint("message", l.r.IntN(100))
	must(l.t, db.Update(engine.WithMessage(l.t.Context(), message), func(tx engine.Tx) error {
		w := l.randomWrite()
		return errors.Join(w.Apply(tx.In(w.Family)), tx.Set("last", []byte(message)))
	}))
}

// load commits a table, whose values are not in the log.
func (l *life) load() {
	_, err := l.db.Load(l.t.Context(), func(yield func(engine.Write, error) bool) {
		for i := range 8 {
			if !yield(engine.Write{Key: fmt.Sprint("k", i), Value: l.randomValue()}, nil) {
				return
			}
		}
	}, engine.Replace)
	must(l.t, err)
}

func (l *life) forget() {
	ctx, w := l.t.Context(), l.randomWrite()
	must(l.t, l.db.Update(ctx, func(tx engine.Tx) error { return w.Apply(tx.In(w.Family)) }))
	newest := func() (engine.Rev, error) { return engine.NewestRev(ctx, l.db) }
	must(l.t, local.ForgetEarlier(ctx, l.path, w.Family, []string{w.Key}, newest, l.options))
	l.db.Close()
	l.open(l.path)
}

// damageAndRepair flips a bit in a segment or a table.
func (l *life) damageAndRepair() {
	must(l.t, l.db.Close())
	defer l.open(l.path)
	files := l.filesIn([]string{"log", "history", "tables"}[l.r.IntN(3)])
	which, where := l.r.Int(), l.r.Int64()
	if len(files) == 0 {
		return
	}
	file := files[which%len(files)]
	size := tabletest.FooterEnd(readFile(l.t, file))
	if size == 0 {
		return
	}
	fixture.Ruin(l.t, file, where%int64(size), 0)
	l.repair(l.path, repair.Options{})
}

// filesIn returns the paths in a folder of the database. The names of tables are random, so it sorts them by size.
func (l *life) filesIn(folder string) []string {
	files, _ := filepath.Glob(filepath.Join(l.path, folder, "*"))
	slices.SortStableFunc(files, func(a, b string) int { return len(readFile(l.t, a)) - len(readFile(l.t, b)) })
	return files
}

// moveToBackup saves the database, and continues with the restored one.
func (l *life) moveToBackup() {
	t, ctx := l.t, l.t.Context()
	stateIn := func(file backup.Info) string {
		return fixture.DumpState(t, l.handle(file.Path), engine.Newest)
	}
	want, wantState := dumpHistory(t, l.db), stateIn(fixture.Snapshot(t, l.db))
	wantStates := statesOf(t, l.db)
	saved := saveHistory(t, l.handle(l.path), func() {
		l.write(l.db)
		must(t, l.db.Compact(ctx, local.CompactOptions{Keep: new(time.Duration)}))
	})
	if got := stateIn(saved); got != wantState {
		t.Fatalf("the file has another state than a default snapshot:\n%s", diffLines(got, wantState))
	}
	if got := statesOf(t, l.handle(saved.Path)); !maps.Equal(got, wantStates) {
		t.Fatalf("the states in the file = %v, want %v", got, wantStates)
	}
	l.checkCutAnywhere(saved)

	// A copy of the file must do as well as the file itself.
	if l.r.IntN(2) == 0 {
		copied := saveHistory(t, l.handle(saved.Path), func() {})
		if !copied.Created.Equal(saved.Created) || copied.History != saved.History || copied.Place != saved.Place {
			t.Fatalf("the copy is %+v, want it like %+v", copied, saved)
		}
		saved = copied
	}
	target := filepath.Join(fixture.Dir(t), "restored.kv")
	_, err := backup.Restore(ctx, saved.Path, target, optionsOf(l.options))
	must(t, err)
	l.open(target)
	got, want := withoutMadeUpExpiries(dumpHistory(t, l.db)), withoutMadeUpExpiries(want)
	if got != want {
		t.Fatalf("the restored database has another history:\n%s", diffLines(got, want))
	}
	if report, err := repair.Check(ctx, nil, target, true); err != nil || report.Verdict != repair.VerdictClean {
		t.Fatalf("Check = %+v, %v, want clean", report, err)
	}
}

// checkCutAnywhere restores the history in a file up to a random revision. The result must be clean,
// and have the file's states up to that revision.
func (l *life) checkCutAnywhere(file backup.Info) {
	t, ctx := l.t, l.t.Context()
	db := l.handle(file.Path)
	want := statesOf(t, db)
	revs := slices.Sorted(maps.Keys(want))
	at := revs[l.r.IntN(len(revs))]

	path, target := filepath.Join(t.TempDir(), "cut.kvs"), filepath.Join(fixture.Dir(t), "cut.kv")
	_, err := db.SaveSnapshot(ctx, at, local.SnapshotOptions{Path: path, History: true})
	must(t, err)
	_, err = backup.Restore(ctx, path, target, optionsOf(l.options))
	must(t, err)

	maps.DeleteFunc(want, func(rev engine.Rev, _ string) bool { return rev > at })
	if got := statesOf(t, l.handle(target)); !maps.Equal(got, want) {
		t.Fatalf("the states up to revision %d = %v, want %v", at, got, want)
	}
	if report, err := repair.Check(ctx, nil, target, true); err != nil || report.Verdict != repair.VerdictClean {
		t.Fatalf("Check of the history up to revision %d = %+v, %v, want clean", at, report, err)
	}
}

// withoutMadeUpExpiries removes from a result of dumpHistory the keys with a TTL at the revisions that a repair has made up. Whether
// they had expired depends on the real time of the commit, which may be lost.
func withoutMadeUpExpiries(dump string) string {
	var b strings.Builder
	isMadeUp := false
	for line := range strings.Lines(dump) {
		if strings.HasPrefix(line, "commit ") {
			isMadeUp = strings.HasSuffix(line, `by "kvsh repair": "lost"`+"\n")
		}
		if !isMadeUp || !strings.Contains(line, " expires ") {
			b.WriteString(line)
		}
	}
	return b.String()
}
