package crashfs

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
)

// This file computes the disks that a power failure may leave at a point, a moment in a recorded
// history (see crash.go). Whatever was not synced by then may be lost, in two dimensions:
//
//   - Names: some of the pending creations, renames and removals are missing. nameSets lists the
//     cases.
//   - Content: some writes to a dirty file are missing or torn. fileAt.variants lists the cases.
//
// A state is one set of names with one variant of each file. There are far too many combinations,
// so unplugged tries the extremes, then one damaged file at a time, and then a random sample.

// unplugged calls f with the states that a power failure may leave, until f returns false.
func (p *point) unplugged(m Model, e Effort, r *rand.Rand, f func(*State) bool) {
	names := p.nameSets(m, e, r)
	nothing := map[Ino]content{}    // the content of each dirty file at its last sync
	variants := map[Ino][]content{} // the possible contents of each dirty file
	var dirty []Ino
	for ino, file := range p.files {
		if len(file.dirty) > 0 {
			dirty = append(dirty, ino)
		}
	}
	// The file that was written last comes first. The order is always the same, so that a seed gives
	// the same states again.
	slices.SortFunc(dirty, func(a, b Ino) int { return cmp.Or(p.files[b].last-p.files[a].last, int(a-b)) })
	for _, ino := range dirty {
		nothing[ino] = newContent(p.files[ino].durable, "as it was synced")
		variants[ino] = p.files[ino].variants(m, e, r)
	}

	// The extremes: each set of names, with all of the unsynced content and with none of it.
	for _, n := range names {
		if !f(p.state(n, nil)) || !f(p.state(n, nothing)) {
			return
		}
	}

	// Damage one file at a time, while the other files either keep all their changes (only) or lose
	// all unsynced changes (alone). If no change of a name is pending, there is just one set of
	// names, which serves as both all and none.
	all, none := names[0], names[1%len(names)]
	for _, ino := range dirty[:min(len(dirty), recentFiles)] {
		for _, c := range variants[ino] {
			alone := make(map[Ino]content, len(nothing))
			maps.Copy(alone, nothing)
			alone[ino] = c
			only := map[Ino]content{ino: c}
			if !f(p.state(all, only)) || !f(p.state(all, alone)) || (len(names) > 1 && !f(p.state(none, only))) {
				return
			}
		}
	}

	// Finally, combine at random. The states above already cover a disk without dirty files, and a
	// disk with one dirty file and one set of names.
	if len(dirty) == 0 || len(dirty)+len(names) < 3 {
		return
	}
	for range e.Random {
		drawn := make(map[Ino]content, len(dirty))
		for _, ino := range dirty {
			drawn[ino] = variants[ino][r.IntN(len(variants[ino]))]
		}
		if !f(p.state(names[r.IntN(len(names))], drawn)) {
			return
		}
	}
}

// nameSets returns sets of names that a power failure may leave. The first set has all pending
// changes. If there are any, the second set has none of them, and the others have some.
func (p *point) nameSets(m Model, e Effort, r *rand.Rand) []*nameSet {
	n := len(p.pending)
	sets := []*nameSet{p.nameSet(func(int) bool { return true }, "all")}
	if n == 0 {
		return sets
	}
	sets = append(sets, p.nameSet(func(int) bool { return false }, "none of those not synced"))

	// Keep each prefix of the changes. A rename is two changes of the same call, which a journal
	// does not separate.
	for i := 1; i < n; i++ {
		if m == Journal && p.pending[i].op == p.pending[i-1].op {
			continue
		}
		sets = append(sets, p.nameSet(func(j int) bool { return j < i }, fmt.Sprintf("up to call %d", p.pending[i-1].op)))
	}
	if m == Journal {
		return sets
	}

	// Without a journal, changes are lost independently. For each of the last 24, try one set that
	// lacks only that change, and one that has only that change. Then try random subsets.
	for i := range min(n, 24) {
		i = n - 1 - i
		sets = append(sets,
			p.nameSet(func(j int) bool { return j != i }, fmt.Sprintf("all but %s of call %d", p.pending[i].at.Base, p.pending[i].op)),
			p.nameSet(func(j int) bool { return j == i }, fmt.Sprintf("only %s of call %d", p.pending[i].at.Base, p.pending[i].op)))
	}
	if n > 2 {
		for range min(e.Random, 1<<n) {
			bits := r.Uint64()
			sets = append(sets, p.nameSet(func(j int) bool { return bits>>(j%64)&1 == 1 }, fmt.Sprintf("drawn by %#x", bits)))
		}
	}
	return sets
}

// These limits keep the number of states small. unplugged tries every variant only for the files
// that were written last, and varies the others in random states. variants drops single changes
// only from the end of a file's unsynced changes.
const (
	recentFiles = 4 // how many files have every variant tried
	recent      = 4 // how many of a file's last changes are dropped one by one
)

// variants returns the contents that a power failure may leave in a dirty file: the content with
// all its unsynced changes, the content with none of them, and distinct contents in between.
func (f *fileAt) variants(m Model, e Effort, r *rand.Rand) []content {
	vs := []content{f.now, newContent(f.durable, "as it was synced")}
	add := func(data []byte, what string, args ...any) {
		c := newContent(data, "")
		if slices.ContainsFunc(vs, func(v content) bool { return v.sum == c.sum }) {
			return
		}
		c.what = fmt.Sprintf(what, args...)
		vs = append(vs, c)
	}

	n := len(f.dirty)
	before := f.durable // the content before change i
	for i, o := range f.dirty {
		if i >= n-recent {
			// Lose this change with all later ones, and then lose this change alone.
			add(before, "without the last %d of %d changes", n-i, n)
			after := before
			for _, later := range f.dirty[i+1:] {
				after = f.change(after, later)
			}
			add(after, "without change %d of %d", i+1, n)
		}
		// Tear a write among the last two changes, unless the disk performs it atomically.
		if o.Kind == OpWrite && i >= n-2 && !withinSector(o, before) {
			f.torn(o, before, m, e, r, add)
		}
		before = f.change(before, o)
	}
	return vs
}

// torn calls add with the contents that the write o may leave if it reached the disk only in part,
// and no later change did. before is the content before the write. add also takes a description, as
// a format and its arguments.
func (f *fileAt) torn(o *Op, before []byte, m Model, e Effort, r *rand.Rand, add func([]byte, string, ...any)) {
	size := len(o.Data)
	put := func(data []byte) []byte {
		return withWholeFirstSector(o, before, f.change(before, &Op{Kind: OpWrite, Offset: o.Offset, Data: data}))
	}

	// Only a prefix arrives. For every third cut, the rest is also tried as zeros.
	for i, n := range cuts(size, e.Cuts, r) {
		add(put(o.Data[:n]), "its write at %d cut after %d bytes", o.Offset, n)
		if i%3 == 0 {
			add(put(append(slices.Clone(o.Data[:n]), make([]byte, size-n)...)), "its write at %d zeros after %d bytes", o.Offset, n)
		}
	}
	add(put(make([]byte, size)), "its write at %d zeros", o.Offset)

	// Some pages of the write are zeros: first one page at a time, then random sets of pages.
	pages := (size + page - 1) / page
	hole := func(holes func(i int) bool, what string, args ...any) {
		data := slices.Clone(o.Data)
		for i := range pages {
			if holes(i) {
				clear(data[i*page : min((i+1)*page, size)])
			}
		}
		add(put(data), what, args...)
	}
	for i := range min(pages, max(e.Cuts/8, 2)) {
		if pages > e.Cuts/8 {
			i = r.IntN(pages)
		}
		hole(func(j int) bool { return j == i }, "its write at %d with a hole at %d", o.Offset, i*page)
	}
	for range min(e.Random/4, pages) {
		bits := r.Uint64()
		hole(func(j int) bool { return bits>>(j%61)&1 == 1 }, "its write at %d with holes drawn by %#x", o.Offset, bits)
	}

	// Without a journal, the part that did not arrive may hold any bytes.
	if m == Posix {
		n := r.IntN(size + 1)
		data := slices.Clone(o.Data)
		for i := n; i < size; i++ {
			data[i] = byte(r.Uint32())
		}
		add(put(data), "its write at %d garbage after %d bytes", o.Offset, n)
	}
}
