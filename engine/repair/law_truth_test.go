package repair_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// mergingSizes send a write of a few keys to a table of its own, and leave a merge unfinished for several commits.
var mergingSizes = testhook.Sizes{Segment: 16 << 10, Flush: 32 << 10, MergeStep: 16 << 10, Load: 1 << 20, Small: 8 << 10, Keep: 1 << 30, Send: 64 << 10}

// keyRange returns the keys from one number up to another, with a prefix for world.commit.
func keyRange(prefix string, from, to int) (keys []string) {
	for i := from; i < to; i++ {
		keys = append(keys, fmt.Sprintf("%sk%03d", prefix, i))
	}
	return keys
}

func (w *world) manifest(path string) *manifest.Manifest {
	man, err := manifest.Read(vfs.At(vfs.OS, path))
	w.must(err)
	return man
}

// changeManifest edits both copies of MANIFEST.
func (w *world) changeManifest(path string, change func(*manifest.Manifest)) {
	man := w.manifest(path)
	change(man)
	w.must(manifest.Write(vfs.At(vfs.OS, path), man))
}

// dropDigest leaves a repair with nothing but its bookkeeping, as in a database of release 1.3.0.
func (w *world) dropDigest(path string) {
	w.changeManifest(path, func(man *manifest.Manifest) { man.Set("digest", "") })
}

// tables returns the tables of the database at path, the smallest first.
func (w *world) tables(path string) []string {
	return slices.DeleteFunc(w.files(path), func(name string) bool { return !strings.HasPrefix(name, table.Dir) })
}

// zeroSector clears 512 bytes of a file, at a fraction of its size, and destroys its parity. The
// file may be a hard link, so it is replaced.
func (w *world) zeroSector(path, name string, fraction float64) {
	data := w.load(path, name)
	at := int(fraction * float64(dataSize(data)))
	w.logf("zero a sector of %s at %d of %d", name, at, len(data))
	clear(data[at:min(at+512, len(data))])
	w.must(os.Remove(path + "/" + name))
	w.storeDamaged(path, name, data)
}

// damageTable clears a sector of a random table, if there is one.
func (w *world) damageTable(r *rand.Rand, path string) {
	if tables := w.tables(path); len(tables) > 0 {
		w.zeroSector(path, tables[r.IntN(len(tables))], r.Float64())
	}
}

// saveLossyCopy saves a snapshot of a copy of the database that has lost part of a table.
func (w *world) saveLossyCopy(r *rand.Rand) {
	side := w.copyOf(w.path)
	w.damageTable(r, side)
	w.repairAnyway(side, repair.Options{})
	if r.IntN(2) == 0 {
		w.save(side, w.truth)
	} else {
		w.snapshots = append(w.snapshots, w.saveHistory(side))
	}
}

// repairTruly repairs the database at path. If the plan has no loss, the result must be the true state, except for the keys that it
// warns of. It returns the result.
func (w *world) repairTruly(path string, o repair.Options) map[string]string {
	w.t.Helper()
	w.logf("repair from %v, or any of %v", o.From, o.AnyOf)
	plan := w.repairAnyway(path, o)
	if plan == nil {
		return nil
	}
	got, _ := w.read(path)
	w.logf("loses %d, and warns %.200q", plan.LossN, plan.Warnings)
	if plan.Digest == repair.DigestDiffers && maps.Equal(got, w.truth.newest()) && len(plan.Losses) == 1 && plan.Losses[0].File == table.Dir {
		w.must(fmt.Errorf("the result is right, but %s", plan.Losses[0].Reason))
	}
	if report, err := repair.Check(w.t.Context(), nil, path, true); err != nil || report.Digest == repair.DigestDiffers {
		w.must(fmt.Errorf("Check after the repair = %+v, %v", report, err))
	}
	if plan.LossN > 0 || plan.EndUnknown {
		return got
	}
	want, warnings := w.truth.newest(), strings.Join(plan.Warnings, "\n")
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))) {
		if got[key] != want[key] && !strings.Contains(warnings, strconv.Quote(key)) {
			w.must(fmt.Errorf("key %s = %.12q after a repair without loss, want %.12q", key, got[key], want[key]))
		}
	}
	return got
}

// liveHard makes a random history with imports, unfinished merges, expiring keys, earlier repairs, and snapshots that have lost data.
func (w *world) liveHard(r *rand.Rand) {
	const keys = 120
	span := func(prefix string, maxKeys int) []string {
		n := 1 + r.IntN(maxKeys)
		from := r.IntN(keys - n + 1)
		return keyRange(prefix, from, from+n)
	}
	w.sizes, w.padding = mergingSizes, 1000
	w.write(keyRange("", 0, keys)...)
	for range 5 + r.IntN(12) {
		switch step := r.IntN(20); {
		case step < 5:
			w.write(span("", keys)...)
		case step < 7:
			w.write(span("", 4)...)
		case step < 9:
			w.write(append(span("-", 20), "last")...)
		case step < 11:
			w.write(span("~", 40)...)
		case step == 11:
			w.expire()
		case step < 14:
			w.compact([]time.Duration{0, 3 * time.Second, 99 * time.Hour}[r.IntN(3)])
		case step < 16:
			w.save(w.path, w.truth)
		case step < 18:
			w.saveLossyCopy(r)
		default:
			w.damageTable(r, w.path)
			w.setNewest(w.repairTruly(w.path, repair.Options{From: w.someSnapshots(r)}))
		}
	}
}

func (w *world) someSnapshots(r *rand.Rand) []string {
	return slices.DeleteFunc(slices.Clone(w.snapshots), func(string) bool { return r.IntN(2) == 0 })
}

// A repair that asks for no consent restores the true state, whatever the history, the sources and the damage. That holds without a
// digest too.
func TestLawWithoutLossIsTrue(t *testing.T) {
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		w := newWorld(t)
		defer os.RemoveAll(w.root)
		w.liveHard(r)
		history := slices.Clip(w.steps)
		for range 6 {
			w.steps = history
			path := w.copyOf(w.path)
			if r.IntN(2) == 0 {
				w.logf("drop the digest")
				w.dropDigest(path)
			}
			for range 2 + r.IntN(3) {
				if r.IntN(4) == 0 {
					w.damage(r, path)
				} else {
					w.damageTable(r, path)
				}
			}
			o := repair.Options{AnyOf: w.snapshots}
			if r.IntN(3) > 0 {
				o = repair.Options{From: w.someSnapshots(r)}
			}
			w.repairTruly(path, o)
		}
	})
}
