package change

import "slices"

// Myers's algorithm ("An O(ND) Difference Algorithm and Its Variations", 1986) finds the shortest
// way to turn a sequence a into b by deletions and insertions. A path is a series of such edits,
// each followed by as many matching elements as possible. It ends at a position x in a and y in b.
// A path with d edits, of which i are deletions, has y = x - i + (d - i), so only x needs to be
// stored.
//
// For d = 0, 1, 2 and so on, findHunks computes the furthest x for each i, until a path reaches the
// end of both sequences. traceBack then follows that path backwards, and joins adjacent edits into
// hunks. For a = [A B C] and b = [A X C D], the hunks are:
//
//	{1, 2, 1, 2}  replace B with X
//	{3, 3, 3, 4}  insert D
//
// The library go-udiff would save few lines, and adds to the startup of every command.

// A hunk replaces a range of one sequence with a range of another. The ranges exclude their ends, and one may be empty.
type hunk struct{ oldStart, oldEnd, newStart, newEnd int }

// maxEdits limits the search for the shortest path, whose memory grows with the square of the
// number of edits.
const maxEdits = 1000

// findHunks returns the hunks that turn a into b, in order. If that needs more than maxEdits
// insertions and deletions, the result is one hunk from the first difference to the last.
func findHunks[T string | []byte](a, b []T) []hunk {
	// furthest[d][i] is how far in a the path with d edits gets, if i of them are deletions and the rest insertions.
	var furthest [][]int
	for d := 0; d <= maxEdits; d++ {
		row := make([]int, d+1)
		for i := range row {
			x := 0
			if d > 0 {
				x, _ = lastEdit(furthest[d-1], i)
			}
			y := x + d - 2*i
			for x < len(a) && y < len(b) && string(a[x]) == string(b[y]) {
				x, y = x+1, y+1
			}
			row[i] = x
			if x == len(a) && y == len(b) {
				return traceBack(furthest, i)
			}
		}
		furthest = append(furthest, row)
	}

	// There are too many edits. Leave out only the common prefix, whose length is furthest[0][0],
	// and the common suffix.
	h := hunk{oldStart: furthest[0][0], oldEnd: len(a), newStart: furthest[0][0], newEnd: len(b)}
	for h.oldEnd > h.oldStart && h.newEnd > h.newStart && string(a[h.oldEnd-1]) == string(b[h.newEnd-1]) {
		h.oldEnd--
		h.newEnd--
	}
	return []hunk{h}
}

// lastEdit chooses the last edit of the furthest path with i deletions. That is either a deletion
// after the path previous[i-1], or an insertion after the path previous[i]. It returns the position
// in the old sequence after the edit.
func lastEdit(previous []int, i int) (x int, isDeletion bool) {
	if i == len(previous) || (i > 0 && previous[i-1] >= previous[i]) {
		return previous[i-1] + 1, true
	}
	return previous[i], false
}

// traceBack returns the hunks of the path that has one edit for each row of furthest, and i deletions.
func traceBack(furthest [][]int, i int) []hunk {
	var hunks []hunk
	for d := len(furthest); d > 0; d-- {
		x, isDeletion := lastEdit(furthest[d-1], i)
		y := x + d - 2*i
		edit := hunk{oldStart: x, oldEnd: x, newStart: y, newEnd: y}
		if isDeletion {
			edit.oldStart--
			i--
		} else {
			edit.newStart--
		}

		// Extend the hunk that begins where this edit ends, if there is one.
		if last := len(hunks) - 1; last >= 0 && hunks[last].oldStart == x && hunks[last].newStart == y {
			hunks[last].oldStart, hunks[last].newStart = edit.oldStart, edit.newStart
		} else {
			hunks = append(hunks, edit)
		}
	}
	slices.Reverse(hunks)
	return hunks
}
