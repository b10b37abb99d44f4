package syncer

import (
	"fmt"
	"slices"
	"strings"

	"kvsh/engine"
)

// A step is something that can happen. It reports whether it has changed anything.
type step struct {
	name string
	do   func(*world) bool
}

// steps returns what can happen, perhaps with wrong clocks, and with losses and a last copy that goes back to its backup.
func steps(clocks, losses bool) (all []step) {
	add := func(do func(*world) bool, format string, args ...any) {
		all = append(all, step{fmt.Sprintf(format, args...), do})
	}
	for i := range copies {
		for k := range keys {
			add(func(w *world) bool { return w.write(i, k, false, 0) }, "%d sets %d", i, k)
			add(func(w *world) bool { return w.write(i, k, true, 0) }, "%d deletes %d", i, k)
		}
		add(func(w *world) bool { return w.write(i, 0, false, hour) }, "%d sets 0 for an hour", i)
		add(func(w *world) bool { return w.compact(i) }, "%d compacts", i)
		for j := i + 1; j < copies; j++ {
			for _, killAfter := range killPoints {
				add(func(w *world) bool { return w.sync(i, j, killAfter) }, "%d syncs with %d, killed after %d", i, j, killAfter)
			}
		}
		for _, h := range []int64{0, 3, -3} {
			if clocks {
				add(func(w *world) bool {
					s := &w.sites[i]
					was := s.skew
					s.skew = h * hour
					w.skewed = w.skewed || h != 0
					return was != s.skew
				}, "the clock of %d is %d hours ahead", i, h)
			}
		}
		if losses {
			add(func(w *world) bool { return w.lose(i) }, "%d loses key 0 to the disk, and is repaired", i)
			add(func(w *world) bool { return w.loseMetadata(i) }, "%d loses the metadata of key 0, and is repaired", i)
		}
	}
	add(func(w *world) bool { w.now += hour; return true }, "an hour passes")
	if losses {
		add(func(w *world) bool { was := w.backup; w.backup = w.sites[2]; return was != w.backup }, "backup of 2")
		add(func(w *world) bool {
			if w.backup.rev == 0 || w.backup.rev == w.sites[2].rev {
				return false
			}
			for k := range keys {
				c := &w.backup.cells[k]
				lacksMetadata := c.latest.rev > c.metadata.rev
				w.lostMetadata = w.lostMetadata || lacksMetadata
				// Steps take no time, so even a right clock can be behind a version that it has received.
				w.skewed = w.skewed || (lacksMetadata && c.latest.stamp <= c.metadata.stamp)
			}
			made, skew := w.sites[2].writeCount, w.sites[2].skew
			w.sites[2] = w.backup
			w.sites[2].writeCount, w.sites[2].skew = made, skew
			w.now += hour
			if w.backup.files != nil {
				w.now++ // a real version is a time and a store ID, so a wrong clock must not repeat a time to the millisecond
			}
			return true
		}, "2 goes back to its backup")
	}
	return all
}

// repaired gives a copy a new ID, so that no checkpoint applies to it.
func (s *site) repaired() {
	s.positions, s.needsCheck = [copies]syncPosition{}, true
	s.editFiles(func(f *files) { f.id += copies })
	s.dropLog()
}

// lose destroys the latest write of key 0 in copy i, which exposes the value under it, if any.
func (w *world) lose(i int) bool {
	s := &w.sites[i]
	c := &s.cells[0]
	if c.latest.rev == 0 {
		return false
	}
	s.repaired()
	w.lostVector = w.lostVector || c.unsynced != 0 || c.shadowedBy != 0
	c.latest, c.latestBy, c.shadowed, c.shadowedBy = c.shadowed, c.shadowedBy, latestWrite{}, 0
	c.seen &^= c.unsynced // nothing is left that knows of these writes
	if c.latestBy != 0 {
		c.seen |= 1<<(c.latestBy-1) | w.writes[c.latestBy-1].past
	}
	c.unsynced = 0
	if c.latest.rev > c.metadata.rev {
		c.unsynced = 1 << (c.latestBy - 1)
	}
	return true
}

func (w *world) loseMetadata(i int) bool {
	s := &w.sites[i]
	c := &s.cells[0]
	if c.metadata == (metadata{}) {
		return false
	}
	s.repaired()
	c.metadata, c.metadataBy, s.repairedAt = metadata{}, 0, s.rev
	s.loseStoredMetadata(0)
	w.now += hour // a repair takes time, so the next write is later than all before
	w.lostMetadata = true
	return true
}

func describe(all []step, path []uint8) string {
	var b strings.Builder
	for _, i := range path {
		fmt.Fprintf(&b, "\n  %s", all[i].name)
	}
	return b.String()
}

// normalize renumbers the revisions and keeps only their order, so that equivalent worlds compare
// equal. It cannot be used with real ends, whose metadata and checkpoints have revisions in encoded
// form.
func (w *world) normalize() {
	for _, s := range []*site{&w.sites[0], &w.sites[1], &w.sites[2], &w.backup} {
		var space [16]engine.Rev
		revs := append(space[:0], 0, s.watermark, s.repairedAt)
		for k := range s.cells {
			revs = append(revs, s.cells[k].latest.rev, s.cells[k].shadowed.rev, s.cells[k].metadata.rev)
		}
		slices.Sort(revs)
		revs = slices.Compact(revs)
		rank := func(r *engine.Rev) { n, _ := slices.BinarySearch(revs, *r); *r = engine.Rev(2 * n) }
		rank(&s.watermark)
		rank(&s.repairedAt)
		for k := range s.cells {
			rank(&s.cells[k].latest.rev)
			rank(&s.cells[k].shadowed.rev)
			rank(&s.cells[k].metadata.rev)
		}
		s.rev = engine.Rev(2 * len(revs))
	}
}
