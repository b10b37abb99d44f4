package repair_test

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/local"
	"kvsh/engine/repair"
)

// changeRecord lets change damage the frame of a revision in the first segment of a folder.
func (w *world) changeRecord(folder string, rev engine.Rev, change func(frame []byte)) {
	name := folder + "/" + log.SegmentName(1)
	data := w.load(w.path, name)
	f := log.Salvage(data)[rev-1]
	change(data[f.Offset:f.End])
	w.storeDamaged(w.path, name, data)
}

func (w *world) remove(folder string) {
	files, err := filepath.Glob(filepath.Join(w.path, folder, "*"))
	w.must(err)
	for _, file := range files {
		w.must(os.Remove(file))
	}
}

func flipValue(frame []byte) { frame[len(frame)-5] ^= 1 }
func zeroAll(frame []byte)   { clear(frame) }

func flipStamp(frame []byte) {
	_, start := binary.Uvarint(frame)
	frame[start+14] ^= 1
}

func hasUnproven(p *repair.Plan) bool {
	return slices.ContainsFunc(p.Losses, func(l repair.Loss) bool { return l.Unproven })
}

// The damaged record has the revision of a snapshot from an abandoned timeline.
func TestDivergedSnapshot(t *testing.T) {
	for _, c := range []struct {
		name       string
		damage     func([]byte)
		isDiverged bool // otherwise nothing is left to tell
	}{
		{"value", flipValue, true},
		{"stamp", flipStamp, true},
		{"whole record", zeroAll, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.write("k")
			old, truth := w.copyOf(w.path), w.truth
			w.write("k")
			w.save(w.path, w.truth)
			w.putBack(old, truth)
			w.write("pay")
			w.write("j")
			w.changeRecord(log.Dir, 2, c.damage)
			plan := w.repair(w.path, repair.Options{AnyOf: w.snapshots})
			if plan.LossN != 1 || (len(plan.Diverged) == 1) != c.isDiverged || hasUnproven(plan) == c.isDiverged {
				t.Errorf("plan = %+v, want a loss of 1, and a known divergence: %t", plan, c.isDiverged)
			}
			w.with(w.path, func(db *local.DB) error {
				gaps, err := db.Gaps(t.Context())
				if slices.Contains(gaps, engine.Gap{First: 2, Last: 3, Inexact: true, Unproven: true}) == c.isDiverged {
					t.Errorf("Gaps = %#v, want an unproven one: %t", gaps, !c.isDiverged)
				}
				return err
			})
		})
	}
}

// Each kind of evidence is enough to prove that a snapshot is the database's own.
func TestProofOfOwnSnapshot(t *testing.T) {
	for _, c := range []struct {
		name     string
		keys     []string // of revision 2; a delete rules out the proof by the checksum chain
		damage   func([]byte)
		isLast   bool
		isProven bool
	}{
		{name: "stamp in the header", keys: []string{"-a", "b"}, damage: flipValue, isProven: true},
		{name: "stamp that mends the checksum", keys: []string{"-a", "b"}, damage: flipStamp, isProven: true},
		{name: "checksum in the next record", keys: []string{"b", "c"}, damage: zeroAll, isProven: true},
		{name: "MARK", keys: []string{"-a", "b"}, damage: zeroAll, isLast: true, isProven: true},
		{name: "none", keys: []string{"-a", "b"}, damage: zeroAll},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.write("a")
			w.write(c.keys...)
			w.save(w.path, w.truth)
			if !c.isLast {
				w.write("z")
			}
			w.changeRecord(log.Dir, 2, c.damage)
			plan := w.repair(w.path, repair.Options{From: w.snapshots})
			if (plan.LossN == 0) != c.isProven || hasUnproven(plan) == c.isProven {
				t.Errorf("plan = %+v, want it to be proven: %t", plan, c.isProven)
			}
		})
	}
}

// A snapshot of a diverged copy has the same key at the same revision as a damaged table, but another value.
func TestDivergedVersionIsNotFound(t *testing.T) {
	w := newWorld(t)
	w.write("a")
	side := w.copyOf(w.path)
	w.save(side, w.commit(side, w.truth, "k"))
	w.write("k")
	w.write("z")
	w.save(w.path, w.truth)
	w.write("-z")
	w.compact(0)
	tables := w.copyOf(w.path)

	// Without the table, nothing is left to compare the snapshot with.
	w.remove(table.Dir)
	if plan := w.repair(w.path, repair.Options{From: w.snapshots[:1]}); !hasUnproven(plan) || plan.LossN < 3 {
		t.Errorf("without the table: plan = %+v, want two lost versions and an unproven snapshot", plan)
	}

	// The keys and stamps of a block survive damage to its values.
	for i, snapshot := range w.snapshots {
		path := w.copyOf(tables)
		name := w.files(path)[len(w.files(path))-1]
		data := w.load(path, name)
		data[bytes.Index(data, []byte(w.truth.newest()["a"]))] ^= 1
		w.storeDamaged(path, name, data)
		plan := w.repair(path, repair.Options{From: []string{snapshot}})
		if isOwn := i == 1; (plan.LossN == 0) != isOwn || (len(plan.Diverged) == 0) != isOwn {
			t.Errorf("with damaged values: plan = %+v, want no loss: %t", plan, isOwn)
		}
	}
}

// Compaction has dropped a key and its tombstone. Neither an old record nor an old snapshot may bring it back unnoticed.
func TestDroppedVersionIsNotFound(t *testing.T) {
	w := newWorld(t)
	w.write("a", "gone")
	w.write("b")
	w.save(w.path, w.truth)
	w.write("-gone")
	w.ticks += 100
	w.write("z")
	w.compact(50 * time.Second)
	w.remove(table.Dir)
	w.changeRecord(log.HistoryDir, 3, zeroAll)
	w.repair(w.copyOf(w.path), repair.Options{})
	w.changeRecord(log.HistoryDir, 1, zeroAll)
	w.repair(w.copyOf(w.path), repair.Options{From: w.snapshots})
	w.repairBlindly(repair.Options{From: w.snapshots})
}

// An old segment still has the records that set two keys, but the record of their dropped tombstones is lost.
func TestDroppedTombstone(t *testing.T) {
	w := newWorld(t)
	w.write("m")
	w.write("a", "n", "z")
	w.write("-m", "-n")
	segment := log.SegmentName(1)
	records := w.load(w.path, log.Dir+"/"+segment)
	w.compact(0)
	w.must(os.MkdirAll(filepath.Join(w.path, log.HistoryDir), 0o700))
	w.store(w.path, log.HistoryDir+"/"+segment, records) // a power failure can undo its removal
	w.changeRecord(log.HistoryDir, 3, zeroAll)
	w.remove(log.Dir)
	w.remove(table.Dir)
	w.repair(w.path, repair.Options{})
	if state, _ := w.read(w.path); state["m"] != "" {
		t.Errorf("key m is back, although it is older than anything in the lost table")
	}
}

// An unproven snapshot that supplies no key still must not cancel a loss.
func TestUnprovenSnapshotWithoutKeys(t *testing.T) {
	w := newWorld(t)
	w.write("a")
	side := w.copyOf(w.path)
	w.save(side, w.commit(side, w.commit(side, w.truth, "x"), "-x"))
	w.write("pay")
	w.write("tax")
	w.write("z")
	w.changeRecord(log.Dir, 3, zeroAll)
	w.changeRecord(log.Dir, 2, zeroAll)
	w.repair(w.path, repair.Options{From: w.snapshots})
}

// A snapshot with a later revision but an earlier time than the tables cannot continue them.
func TestSnapshotOlderThanTables(t *testing.T) {
	w := newWorld(t)
	w.write("a")
	side := w.copyOf(w.path)
	w.save(side, w.commit(side, w.commit(side, w.truth, "x"), "-x"))
	w.write("-a")
	w.compact(0)
	w.must(os.Remove(filepath.Join(w.path, log.MarkFile)))
	if plan := w.repair(w.path, repair.Options{From: w.snapshots}); !plan.Nothing() {
		t.Errorf("plan = %+v, want nothing to repair", plan)
	}
}

func TestCheckBlamesNoIntactHistory(t *testing.T) {
	w := newWorld(t)
	w.write("a")
	w.compact(time.Hour)
	w.write("a")
	w.remove(log.Dir)
	report, err := repair.Check(t.Context(), nil, w.path, false)
	w.must(err)
	isHistory := func(f repair.Fault) bool { return filepath.Dir(f.File) == log.HistoryDir }
	if report.Verdict != repair.VerdictDamaged || slices.ContainsFunc(report.Faults, isHistory) {
		t.Errorf("Check = %s with %v, want damage only in the log", report.Verdict, report.Faults)
	}
}
