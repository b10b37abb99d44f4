package syncer

import (
	"cmp"
	"slices"

	"kvsh/engine"
)

// A lineage records which writes of a key the author of a version had seen. It is a version vector
// that also lists the most recent ancestors one by one. The list keeps the answer exact when a copy
// is rolled back and continues under the same writer number, which a plain version vector cannot
// detect.
//
// The lineage decides only whether two writes conflict. It never decides which of them wins.
type lineage struct {
	// writer identifies the copy that made the write, or is unknownWriter.
	writer uint32

	// ancestors are the writes that the author had seen.
	ancestors []span

	// defeated are the concurrent writes that have lost to this write in this copy. The next write
	// here has seen them.
	defeated []span
}

// unknownWriter is the writer of a write without a lineage. That is either the first write of a
// key, which has no ancestors, or a write that passed through a release that does not keep
// lineages.
const unknownWriter = 0

// A span is a set of writes of one key. There are three kinds:
//
//   - a single write, whose stamp is both first and last;
//   - a run, which is all writes of one writer from first to last;
//   - the writes of all writers up to last, if first is 0.
type span struct {
	first, last engine.Stamp
	writer      uint32
	tag         uint32 // the low half of the tag of the last write
}

func singleWrite(stamp engine.Stamp, writer uint32, tag uint64) span {
	return span{first: stamp, last: stamp, writer: writer, tag: uint32(tag)}
}

func allWritesUpTo(last engine.Stamp) span { return span{last: last} }

func (s span) coversAllWriters() bool { return s.first == 0 }

func (s span) isRun() bool { return !s.coversAllWriters() && s.first < s.last }

// exactSpans is the number of spans above which the oldest writes of a writer are merged into one
// span. Tests lower it.
var exactSpans = 6

// maxSpans limits the size of a note. The oldest spans beyond it are dropped, which can only cause
// a false conflict.
const maxSpans = 32

// lineageOf decodes the lineage of a note, and fills in the ancestors that the encoding leaves
// implicit.
func lineageOf(n *note) lineage {
	l := n.lineage.unpack()
	if n.isFirstWrite() || len(l.ancestors) > 0 {
		return l
	}

	if l.writer == unknownWriter {
		// An older release records only the newest stamp that the author had seen.
		l.ancestors = []span{allWritesUpTo(n.seen)}
	} else {
		l.ancestors = []span{n.implicitParent()}
	}
	return l
}

// isFirstWrite reports whether the author of n had seen no earlier write of the key.
func (n *note) isFirstWrite() bool { return n.seen == 0 }

// hasKnownStamp reports whether n describes a write with a real stamp. That is not so for an empty
// note, or after the store has lost the write or its original note.
func (n *note) hasKnownStamp() bool { return n.stamp > unknownStamp }

// implicitParent is the most common ancestor: the first write of the key, made by the same copy. It
// takes no space in a note.
func (n *note) implicitParent() span {
	return singleWrite(n.seen, unknownWriter, n.tag)
}

// knownWrites returns every write that a copy has seen if n is its note, including the write of n
// itself.
func (n *note) knownWrites() []span {
	l := lineageOf(n)
	known := append(l.ancestors, l.defeated...)
	if n.hasKnownStamp() {
		known = append(known, singleWrite(n.stamp, l.writer, n.tag))
	}
	return known
}

// descendFrom records that writer made n after seeing everything that parent knows. n.version and
// n.seen must be set.
func (n *note) descendFrom(parent *note, writer uint32) {
	if n.isFirstWrite() {
		return
	}
	l := lineage{writer: writer, ancestors: compactSpans(parent.knownWrites())}
	if len(l.ancestors) == 1 && l.ancestors[0] == n.implicitParent() {
		l.ancestors = nil
	}
	n.lineage = l.pack()
}

// addAncestor records that the author of n had seen a write that another copy has offered.
func (n *note) addAncestor(ancestor note) {
	ancestor.clearLocalKnowledge()
	l := lineageOf(n)
	l.ancestors = compactSpans(append(l.ancestors, ancestor.knownWrites()...))
	n.lineage = l.pack()
}

// addDefeated records that loser has lost to n in this copy.
func (n *note) addDefeated(loser *note) {
	// In the usual case, n already knows every write that loser knows.
	if !loser.lineage.hasSpans() && n.hasSeen(loser) {
		return
	}

	ancestors := lineageOf(n).ancestors
	unseen := slices.DeleteFunc(loser.knownWrites(), func(s span) bool { return containsSpan(ancestors, s) })
	l := n.lineage.unpack()
	l.defeated = compactSpans(append(l.defeated, unseen...))
	n.lineage = l.pack()
}

// addRejected is addDefeated for a loser that another copy has offered.
func (n *note) addRejected(loser note) {
	loser.clearLocalKnowledge()
	n.addDefeated(&loser)
}

// clearLocalKnowledge removes the part of the lineage that belongs to the copy that n came from.
func (n *note) clearLocalKnowledge() {
	if !n.lineage.hasSpans() {
		return
	}

	l := n.lineage.unpack()
	l.defeated = nil
	if !n.hasKnownStamp() {
		// Damage has exposed an older value, whose author did not see the writes that were lost.
		l.ancestors = nil
	}
	n.lineage = l.pack()
}

// hasSeen reports whether the author of n had seen the write of other.
func (n *note) hasSeen(other *note) bool { return containsWrite(lineageOf(n).ancestors, other) }

// hasDefeated reports whether other has already lost to n in the copy that n came from.
func (n *note) hasDefeated(other *note) bool {
	return containsWrite(n.lineage.unpack().defeated, other)
}

// containsWrite reports whether any of the spans includes the write of n.
func containsWrite(spans []span, n *note) bool {
	if !n.hasKnownStamp() {
		return false
	}
	writer := n.lineage.unpack().writer
	return slices.ContainsFunc(spans, func(s span) bool { return s.includesWrite(n, writer) })
}

// includesWrite reports whether s includes the write of n, which writer has made.
func (s span) includesWrite(n *note, writer uint32) bool {
	if n.stamp < s.first || n.stamp > s.last {
		return false
	}

	hasSameTag := s.tag == uint32(n.tag)
	isLastWrite := n.stamp == s.last && hasSameTag
	if isLastWrite || s.coversAllWriters() {
		return true
	}
	if !s.isRun() {
		return false
	}

	if writer != unknownWriter {
		return writer == s.writer
	}
	// A first write is never merged into a run. Otherwise an older release has dropped the writer,
	// and the tag has to stand in for it.
	return !n.isFirstWrite() && hasSameTag
}

// containsSpan reports whether one of the spans includes all writes of inner.
func containsSpan(spans []span, inner span) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return s.includesSpan(inner) })
}

func (s span) includesSpan(inner span) bool {
	if s == inner {
		return true
	}
	coversStamps := s.first <= inner.first && inner.last <= s.last
	coversWriter := s.coversAllWriters() || (s.isRun() && s.writer == inner.writer)
	return coversStamps && coversWriter
}

// compactSpans sorts spans from newest to oldest, removes duplicates, and applies exactSpans and
// maxSpans.
func compactSpans(spans []span) []span {
	slices.SortFunc(spans, newestFirst)
	var kept []span
	for _, s := range spans {
		if !containsSpan(kept, s) {
			kept = append(kept, s)
		}
	}

	// Beginning with the oldest spans, merge the spans of each writer until few enough are left.
	for older := len(kept) - 1; older > 0 && len(kept) > exactSpans; older-- {
		if newer, ok := lastSpanOf(kept[older].writer, kept[:older]); ok {
			kept[newer].first = min(kept[newer].first, kept[older].first)
			kept = slices.Delete(kept, older, older+1)
		}
	}
	return kept[:min(len(kept), maxSpans)]
}

// newestFirst orders spans by their last stamps. If those are equal, the longer span comes first.
func newestFirst(a, b span) int {
	return cmp.Or(
		cmp.Compare(b.last, a.last),
		cmp.Compare(a.first, b.first),
		cmp.Compare(a.tag, b.tag),
		cmp.Compare(a.writer, b.writer),
	)
}

// lastSpanOf returns the index of the last span of a writer. An unknown writer matches no span.
func lastSpanOf(writer uint32, spans []span) (index int, ok bool) {
	if writer == unknownWriter {
		return 0, false
	}
	for i, s := range slices.Backward(spans) {
		if s.writer == writer {
			return i, true
		}
	}
	return 0, false
}
