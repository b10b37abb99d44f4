package repair_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// send brings a replica of the database up to date.
func (w *world) send(replica string) { w.must(w.trySend(replica)) }

func (w *world) trySend(replica string) (sendErr error) {
	w.logf("send revision %d", w.truth.rev())
	w.with(w.path, func(db *local.DB) error {
		in, out := io.Pipe()
		answers, answer := io.Pipe()
		received := make(chan error)
		go func() {
			_, err := local.Receive(w.t.Context(), replica, in, answer, false, local.Options{Now: w.now})
			received <- errors.Join(err, in.Close(), answer.Close())
		}()
		_, err := db.Send(w.t.Context(), out, answers, false)
		sendErr = errors.Join(err, out.Close(), answers.Close(), <-received)
		return nil
	})
	return sendErr
}

// saveHistory saves a snapshot with history. That is also how the command passes a replica to a repair.
func (w *world) saveHistory(path string) string {
	file := w.newPath("history")
	w.with(path, func(db *local.DB) error {
		var data bytes.Buffer
		_, err := db.WriteSnapshotWithHistory(w.t.Context(), func(backup.Info) (io.Writer, error) { return &data, nil })
		return errors.Join(err, os.WriteFile(file, data.Bytes(), 0o600))
	})
	return file
}

// outcome repairs a copy of a damaged database, and describes the plan, the gaps, the log and every version. It also checks that
// the past states are true, except in the gaps that admit a loss.
func (w *world) outcome(damaged, from string) (string, *repair.Plan) {
	ctx, path := w.t.Context(), w.copyOf(damaged)
	plan := w.repair(path, repair.Options{From: []string{from}})
	if plan == nil {
		return "refused", new(repair.Plan)
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s, revision %d, loss %d\n", plan.Verdict, plan.Rev, plan.LossN)
	for _, l := range plan.Lost {
		fmt.Fprintf(&text, "%q falls back to %s of revision %d\n", l.Key, l.Left, l.Rev)
	}
	w.with(path, func(db *local.DB) error {
		gaps, err := db.Gaps(ctx)
		w.must(err)
		fmt.Fprintf(&text, "%#v\n", gaps)
		first, _, err := db.Beginning(ctx)
		w.must(err)
		for i := range 8 {
			for v, err := range db.Versions(ctx, "", fmt.Sprint("k", i)) {
				w.must(err)
				fmt.Fprintf(&text, "k%d at %d: %.12q, deleted: %t\n", i, v.Rev, v.Value, v.Deleted)
			}
		}
		for rev := first + 1; rev <= plan.Rev; rev++ {
			commit, err := db.Commit(ctx, rev)
			w.must(err)
			fmt.Fprintln(&text, rev, commit.Stamp, commit.Author)
			admitsLoss := func(g engine.Gap) bool { return g.Inexact && !g.Unproven && g.Has(rev) }
			if !slices.ContainsFunc(gaps, admitsLoss) {
				w.checkState(db, rev)
			}
		}
		return nil
	})
	return text.String(), plan
}

// checkState compares a past state with the truth.
func (w *world) checkState(db *local.DB, rev engine.Rev) {
	w.must(db.ViewAt(w.t.Context(), rev, func(tx engine.Tx) error {
		got := make(map[string]string)
		for e, err := range tx.Scan(engine.Range{}) {
			w.must(err)
			got[strings.Clone(e.Key)] = string(e.Value)
		}
		if !maps.Equal(got, w.truth.at(rev)) {
			return fmt.Errorf("state at revision %d = %.12q, want %.12q", rev, got, w.truth.at(rev))
		}
		return nil
	}))
}

// A repair from a replica that is not ahead equals a repair from a backup with history of the same revision, whether or not it
// loses data.
//
// The lives have no promotion, and no forget, restore or earlier repair, because a replica supplies no history from before those.
// Nor can a replica supply records that it never got, so the database keeps its history until compact trims it.
func TestLawReplicaRepairsLikeBackup(t *testing.T) {
	testenv.Slow(t)
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		w := newWorld(t)
		defer os.RemoveAll(w.root)
		w.padding = []int{0, 0, 6000}[r.IntN(3)]
		w.write("k0", "k1")
		w.with(w.path, func(db *local.DB) error { return db.SetSetting(t.Context(), setting.Keep, "forever") })
		replica := w.newPath("replica")
		for range 2 + r.IntN(8) {
			switch step := r.IntN(16); {
			case step < 3:
				w.send(replica)
			case step < 8:
				w.compact([]time.Duration{0, 3 * time.Second, time.Hour, time.Hour}[r.IntN(4)])
			case step == 8:
				w.importTable(fmt.Sprint("k", r.IntN(8)))
			default:
				w.truth = w.commitRandom(r, w.path, w.truth)
			}
		}
		if r.IntN(3) == 0 { // The state then has no version of the last commit.
			w.write("k1")
			w.write("-k1")
		}
		w.send(replica)
		fromBackup, fromReplica := w.saveHistory(w.path), w.saveHistory(replica)
		for range r.IntN(3) {
			w.truth = w.commitRandom(r, w.path, w.truth)
			if r.IntN(4) == 0 {
				w.compact([]time.Duration{8 * time.Second, time.Hour}[r.IntN(2)])
			}
		}
		intact, history := w.path, slices.Clip(w.steps)
		for i := range 4 {
			w.steps = history
			w.path = w.copyOf(intact)
			if i%2 == 0 {
				w.logf("remove the log")
				w.remove(log.Dir)
			}
			for range i {
				w.damage(r, w.path)
			}
			want, _ := w.outcome(w.path, fromBackup)
			got, plan := w.outcome(w.path, fromReplica)
			if got != want {
				w.must(fmt.Errorf("from the replica:\n%s\nfrom the backup:\n%s", got, want))
			}
			t.Logf("needs consent: %t, unproven: %t", plan.LossN > 0, hasUnproven(plan))
		}
	})
}

// After a restart, MARK no longer rules out later revisions. Even so, a replica does not undo a rollback.
func TestReplicaAheadAfterRestart(t *testing.T) {
	w := newWorld(t)
	w.write("k")
	w.compact(time.Hour)
	old, truth := w.copyOf(w.path), w.truth
	w.write("-k")
	replica := w.newPath("replica")
	w.send(replica)
	w.putBack(old, truth)
	mark, _ := log.DecodeMark(w.load(w.path, log.MarkFile))
	mark.Boot[0]++
	encoded := mark.Encode()
	w.store(w.path, log.MarkFile, encoded[:])
	w.remove(table.Dir)
	plan := w.repair(w.path, repair.Options{From: []string{w.saveHistory(replica)}})
	if plan.Rev != 1 || plan.LossN != 0 {
		t.Errorf("plan = %s, want revision 1 and no loss", planText(plan))
	}
}
