// Package abbrev shortens the names in a list so that people can still tell them apart.
//
// Other programs should not use this package.
package abbrev

import (
	"slices"
	"strings"

	"github.com/clipperhouse/displaywidth"
)

// minSegment is the fewest columns that a segment is shortened to: an ellipsis, and a wide character on each side of it.
const minSegment = 5

// slack is the number of columns by which a segment may exceed the shortened segments and still
// stay whole. Another ellipsis would save too little.
const slack = 10

// Fit returns the names, each shortened to at most width columns of a terminal. Each name must be
// one line of printable text, and may be indented or in quotes.
//
// A name that is too wide is divided into segments wherever another name branches off from it, as
// in a radix tree. The longest segments then lose their middle. That keeps both ends of the name
// and, if there is room, the places where it differs from the others. For example, in 50 columns
// and beside the name https://mirror.example.org/x:
//
//	name      https://mirror.example.org/helper-validator-identifier/-/helper-7.25.9.tgz
//	segments  [-------------------------][---------------------------------------------]
//	result    https://mirror.example.org/helper-vali…-7.25.9.tgz
func Fit(names []string, width int) []string {
	fitted := slices.Clone(names)
	var sorted []string
	var shared []int // shared[i] is the length of the common prefix of sorted[i] and sorted[i+1]
	for i, name := range names {
		if displaywidth.String(name) <= width {
			continue
		}
		if sorted == nil {
			sorted, shared = sortNames(names)
		}
		at, _ := slices.BinarySearch(sorted, unquoted(name))
		fitted[i] = fitSegments(split(name, branches(shared, at)), width)
	}
	return fitted
}

// unquoted removes indentation and an opening quote, which would make a name differ from a bare name at its first byte.
func unquoted(name string) string { return strings.TrimLeft(name, ` "'`) }

// sortNames returns the distinct names in order, and how many bytes each shares with the next.
func sortNames(names []string) (sorted []string, shared []int) {
	for _, name := range names {
		sorted = append(sorted, unquoted(name))
	}
	slices.Sort(sorted)
	sorted = slices.Compact(sorted)
	for i, next := range sorted[1:] {
		n := 0
		for n < len(sorted[i]) && sorted[i][n] == next[n] {
			n++
		}
		shared = append(shared, n)
	}
	return sorted, shared
}

// branches returns the byte offsets, in ascending order, at which other names first differ from the
// sorted name with the given index. shared comes from sortNames.
func branches(shared []int, index int) []int {
	// The common prefix of two sorted names is the minimum of the shared lengths between them. So
	// each new minimum on the way outward from index is a branch.
	var before, after []int
	for _, n := range slices.Backward(shared[:index]) {
		if len(before) == 0 || n < before[len(before)-1] {
			before = append(before, n)
		}
	}
	for _, n := range shared[index:] {
		if len(after) == 0 || n < after[len(after)-1] {
			after = append(after, n)
		}
	}
	return slices.Sorted(slices.Values(append(before, after...)))
}

// split divides a name before each character that contains one of the offsets, which count from the start of the unquoted name.
func split(name string, offsets []int) []string {
	lead := len(name) - len(unquoted(name))
	var segments []string
	start, end := 0, 0
	for g := displaywidth.StringGraphemes(name); g.Next(); {
		next := end + len(g.Value())
		for len(offsets) > 0 && lead+offsets[0] < next {
			offsets = offsets[1:]
			if end > start {
				segments = append(segments, name[start:end])
				start = end
			}
		}
		end = next
	}
	return append(segments, name[start:])
}

// fitSegments joins the segments, and shortens the longest ones to a common limit so that all of them fit. If there are too
// many for that, the first ones are merged, because the last ones distinguish a name from the names most like it.
func fitSegments(segments []string, width int) string {
	widths := make([]int, len(segments))
	for i, segment := range segments {
		widths[i] = displaywidth.String(segment)
	}

	// Merge the first segments until all would fit if each were cut to minSegment.
	areTooMany := func() bool {
		sum := 0
		for _, w := range widths {
			sum += min(w, minSegment)
		}
		return sum > width
	}
	for len(segments) > 1 && areTooMany() {
		segments[1], widths[1] = segments[0]+segments[1], widths[0]+widths[1]
		segments, widths = segments[1:], widths[1:]
	}

	longest := make([]int, len(segments)) // indexes of the segments, by descending width
	room := width                         // the columns left for the segments that are shortened
	for i := range longest {
		longest[i] = i
		room -= widths[i]
	}
	slices.SortStableFunc(longest, func(a, b int) int { return widths[b] - widths[a] })

	// Choose the count longest segments for shortening, and divide the room evenly among them. Add
	// another while their share is too small, or while the next segment is much longer than that
	// share.
	count, limit := 0, 0
	for count < len(longest) && (limit < minSegment || widths[longest[count]] > limit+slack) {
		room += widths[longest[count]]
		count++
		limit = room / count
	}

	for _, i := range longest[:count] {
		segments[i] = cutMiddle(segments[i], widths[i], limit)
	}
	return strings.Join(segments, "")
}

// cutMiddle replaces the middle of a text of the given width with an ellipsis, so that it takes at most limit columns.
func cutMiddle(text string, width, limit int) string {
	headWidth, tailWidth := limit/2, (limit-1)/2
	headEnd, tailStart, used := 0, 0, 0
	for g := displaywidth.StringGraphemes(text); width-used > tailWidth && g.Next(); {
		used += displaywidth.String(g.Value())
		tailStart += len(g.Value())
		if used <= headWidth {
			headEnd = tailStart
		}
	}
	return text[:headEnd] + "…" + text[tailStart:]
}
