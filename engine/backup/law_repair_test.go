package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/syncer"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// After any life, a backup with history, more writes, and damage to what the backup covers, a repair gives the same log and the same
// states. The life goes on in the repaired database, which can be written to, saved and checked.
//
// The exception is a key with a TTL at a revision whose record an earlier repair has lost. The time
// of that revision is unknown, so it may show a key that had expired.
func TestLawRepairRestoresHistory(t *testing.T) {
	search.Rounds(t, 16, func(t *testing.T, r *rand.Rand) { repairRestoresHistory(newLife(t, r)) })
}

func TestLawRepairRestoresHistoryAfterFork(t *testing.T) {
	testenv.Slow(t)
	search.Rounds(t, 6, func(t *testing.T, r *rand.Rand) { repairRestoresHistory(newRestoredLife(t, r)) })
}

func repairRestoresHistory(l *life) {
	t, r := l.t, l.r
	defer l.close()
	for range 2 {
		l.steps(r.IntN(25))
		l.write(l.db)
		saved, covered := saveHistory(t, l.db, func() {}), l.dataFiles()
		for range r.IntN(6) {
			l.clock.Ms++
			l.write(l.db)
		}
		must(t, l.db.Close())
		l.open(l.path)
		want := withoutMadeUpExpiries(dumpHistory(t, l.db))
		must(t, l.db.Close())
		l.damage(covered)
		plan := l.repair(l.path, repair.Options{From: []string{saved.Path}})
		l.open(l.path)
		got := withoutMadeUpExpiries(dumpHistory(t, l.db))
		if plan.LossN > 0 { // The damage has destroyed the proof, so the database records a doubt.
			got, want = withoutDoubt(got), withoutDoubt(want)
		}
		if got != want {
			t.Fatalf("the repaired database has another history:\n%s\nplan: %+v", diffLines(got, want), plan)
		}
		l.checkUsable()
	}
}

// Whatever happens after a backup or a send, its history does not change what the user must accept, or the newest state. It makes no
// earlier state and no later sync wrong, and brings back no value that was forgotten or trimmed. The yardstick is a repair from the same
// sources without their history, which is what release 1.1.0 did.
func TestLawHistoryDoesNoHarm(t *testing.T) {
	testenv.Slow(t)
	search.Rounds(t, 24, func(t *testing.T, r *rand.Rand) { historyDoesNoHarm(newLife(t, r)) })
}

func TestLawHistoryDoesNoHarmAfterFork(t *testing.T) {
	testenv.Slow(t)
	search.Rounds(t, 6, func(t *testing.T, r *rand.Rand) { historyDoesNoHarm(newRestoredLife(t, r)) })
}

func historyDoesNoHarm(l *life) {
	t, r := l.t, l.r
	defer l.close()
	var plain, withHistory []string
	for range 1 + r.IntN(2) {
		l.steps(r.IntN(12))
		if r.IntN(2) == 0 {
			l.deleteUnsynced()
		}
		source := l.db
		if r.IntN(3) == 0 {
			source = l.newReplica()
		}
		state, history := fixture.Snapshot(t, source).Path, saveHistory(t, source, func() {}).Path
		if len(plain) > 0 && r.IntN(2) == 0 {
			history = state
		}
		plain, withHistory = append(plain, state), append(withHistory, history)
	}
	l.steps(r.IntN(8))
	truth, stored := statesOf(t, l.db), valuesIn(t, l.path)
	must(t, l.db.Close())
	l.write(l.peer) // A database does not exist before its first write.
	must(t, l.peer.Close())
	syncedTruth := l.stateAfterSync(l.path)
	l.damage(l.dataFiles())
	yardstick := l.copyOf(l.path)

	options := [2]repair.Options{{From: plain}, {From: withHistory}}
	if r.IntN(2) == 0 {
		options = [2]repair.Options{{AnyOf: plain}, {AnyOf: withHistory}}
	}
	wantPlan, plan := l.repair(yardstick, options[0]), l.repair(l.path, options[1])
	if plan.LossN != wantPlan.LossN {
		t.Fatalf("LossN = %d, want %d as without history", plan.LossN, wantPlan.LossN)
	}
	maps.Copy(stored, valuesIn(t, yardstick))
	for value := range valuesIn(t, l.path) {
		if !stored[value] {
			t.Fatalf("the value %s is back in the files", value)
		}
	}
	if got := l.stateAfterSync(l.path); got != syncedTruth && l.stateAfterSync(yardstick) == syncedTruth {
		t.Fatalf("the next sync is worse than without history:\n%s", diffLines(got, syncedTruth))
	}
	l.open(l.path)
	got, want := statesOf(t, l.db), statesOf(t, l.handle(yardstick))
	for rev, state := range want {
		mustAgree := state == truth[rev] || rev == plan.Rev
		if mustAgree && got[rev] != state && got[rev] != truth[rev] {
			t.Fatalf("revision %d is worse than without history:\n%s", rev, diffLines(got[rev], state))
		}
	}
	gaps, err := l.db.Gaps(t.Context())
	must(t, err)
	for rev, state := range got {
		isAdmitted := slices.ContainsFunc(gaps, func(g engine.Gap) bool { return g.Has(rev) })
		if state != truth[rev] && state != want[rev] && !isAdmitted {
			t.Fatalf("revision %d is wrong, but in no gap:\n%s", rev, diffLines(state, truth[rev]))
		}
	}
	l.write(l.db)
	saveHistory(t, l.db, func() {})
}

// deleteUnsynced deletes a key that the peer has. The peer may then write the key again, and the history may be trimmed.
func (l *life) deleteUnsynced() {
	t, ctx, key := l.t, l.t.Context(), fmt.Sprint("k", l.r.IntN(2))
	if l.r.IntN(3) > 0 {
		must(t, fixture.Set(ctx, l.db, "k0"))
		must(t, fixture.Set(ctx, l.db, "k1"))
		must(t, syncer.Sync(ctx, l.db, l.peer, syncer.Options{Once: true}))
	}
	l.clock.Ms++
	must(t, l.db.Update(ctx, (&engine.Write{Key: key, Delete: true}).Apply))
	l.clock.Ms++
	if l.r.IntN(2) == 0 {
		must(t, fixture.Set(ctx, l.peer, key))
	}
	l.clock.Ms++
	l.write(l.db)
	if l.r.IntN(2) == 0 {
		must(t, l.db.Compact(ctx, local.CompactOptions{Keep: new(time.Duration)}))
	}
}

// stateAfterSync returns the user's keys that the database at path would have after a compaction and a sync. It changes neither side.
func (l *life) stateAfterSync(path string) string {
	db, peer := l.handle(l.copyOf(path)), l.handle(l.copyOf(l.peerPath))
	must(l.t, db.Compact(l.t.Context(), local.CompactOptions{}))
	must(l.t, syncer.Sync(l.t.Context(), db, peer, syncer.Options{Once: true}))
	newest, err := engine.NewestRev(l.t.Context(), db)
	must(l.t, err)
	return statesOf(l.t, db)[newest]
}

func (l *life) copyOf(path string) string {
	target := filepath.Join(fixture.Dir(l.t), "copy.kv")
	must(l.t, os.CopyFS(target, os.DirFS(path)))
	return target
}

// newReplica sends the database to a new replica.
func (l *life) newReplica() *local.DB {
	var stream bytes.Buffer
	_, err := l.db.Send(l.t.Context(), &stream, nil, false)
	must(l.t, err)
	path := filepath.Join(fixture.Dir(l.t), "replica.kv")
	_, err = local.Receive(l.t.Context(), path, &stream, nil, false, l.options)
	must(l.t, err)
	return l.handle(path)
}

// dataFiles returns the sizes of the segments and tables, by their base names. A segment keeps that name when it moves to history/.
func (l *life) dataFiles() map[string]int {
	sizes := make(map[string]int)
	for _, path := range l.dataPaths() {
		sizes[filepath.Base(path)] = len(readFile(l.t, path))
	}
	return sizes
}

func (l *life) dataPaths() (paths []string) {
	for _, folder := range []string{"log", "history", "tables"} {
		paths = append(paths, l.filesIn(folder)...)
	}
	return paths
}

// damage removes or overwrites parts of some files. covered says how many bytes at the start of each file it may destroy.
func (l *life) damage(covered map[string]int) {
	oneIn := 1 + l.r.IntN(4)
	for _, path := range l.dataPaths() {
		data, size := readFile(l.t, path), covered[filepath.Base(path)]
		isHit, isWhole := l.r.IntN(oneIn) == 0, l.r.IntN(3) == 0
		start, length := int(l.r.Float64()*float64(size)), 1+l.r.IntN(200)
		if size == 0 || !isHit {
			continue
		}
		must(l.t, os.Remove(path)) // An older database may have a link to the file.
		if !isWhole || size < len(data) {
			clear(data[start:min(start+length, size)])
			must(l.t, os.WriteFile(path, data, 0o600))
		}
	}
}

// repair repairs the database at path, and accepts any loss.
func (l *life) repair(path string, o repair.Options) *repair.Plan {
	o.Now = l.clock.Now
	plan, err := repair.InPlace(l.t.Context(), nil, path, o)
	if loss, ok := errors.AsType[*repair.LossError](err); ok {
		o.AcceptLoss = loss.Plan.LossN
		plan, err = repair.InPlace(l.t.Context(), nil, path, o)
	}
	must(l.t, err)
	return plan
}

// checkUsable writes to the database, saves it and checks it.
func (l *life) checkUsable() {
	l.write(l.db)
	saveHistory(l.t, l.db, func() {})
	if report, err := repair.Check(l.t.Context(), nil, l.path, true); err != nil || report.Verdict != repair.VerdictClean {
		l.t.Fatalf("Check = %+v, %v, want clean", report, err)
	}
}

// withoutDoubt removes from a result of dumpHistory what a repair without proof adds: gaps, and a new sync watermark.
func withoutDoubt(dump string) string {
	return regexp.MustCompile(`(?m)^(engine\.Gap|"\.sync" "!").*\n`).ReplaceAllString(dump, "")
}

// statesOf returns the user's keys at every kept revision.
func statesOf(t *testing.T, db *local.DB) map[engine.Rev]string {
	first, _, err := db.Beginning(t.Context())
	must(t, err)
	newest, err := engine.NewestRev(t.Context(), db)
	must(t, err)
	states := make(map[engine.Rev]string)
	for rev := first; rev <= newest; rev++ {
		_, err := db.Commit(t.Context(), rev)
		if skipped, ok := errors.AsType[*engine.SkippedError](err); ok {
			rev = skipped.Fork
		}
		states[rev] = "keys\n"
		must(t, db.ViewAt(t.Context(), rev, func(tx engine.Tx) error {
			for _, family := range []string{"", "other"} {
				for e, err := range tx.In(family).Scan(engine.Range{}) {
					must(t, err)
					if e.Expires.IsZero() { // Otherwise the result depends on the stamps that a repair makes up.
						states[rev] += family + "/" + e.Key + " " + string(e.Value) + "\n"
					}
				}
			}
			return nil
		}))
	}
	return states
}

var valuePattern = regexp.MustCompile(`<\d{9,}>`)

// valuesIn returns the results of life.randomValue that are in any file of a database.
func valuesIn(t *testing.T, dir string) map[string]bool {
	values := make(map[string]bool)
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			for _, value := range valuePattern.FindAll(readFile(t, path), -1) {
				values[string(value)] = true
			}
		}
		return err
	}))
	return values
}
