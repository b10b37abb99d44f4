package syncer

import (
	"cmp"
	"slices"

	"kvsh/engine"
)

// Versions say which of two writes of a key wins, but not whether the winner's writer had seen the
// loser. If it had not, the writes are concurrent, and may conflict. The version vector in the sync
// metadata answers that question. For example, with two copies A and B, and writes named by their
// stamps (times):
//
//	event                         write   ancestors    losers
//	A creates the key; both sync  10
//	A overwrites it               20      10
//	B overwrites it too           30      10
//	they sync, and 30 wins        30      10           20
//	A overwrites it again         40      30, 20, 10
//
// 20 is not among the ancestors of 30, so these two are concurrent. 40 is concurrent with neither.
// To keep the metadata small, long lists of writes are combined into ranges; see span.

// A versionVector records which writes of a key the writer of a version had seen. Unlike a plain
// version vector, it also lists the most recent ancestors one by one. As far back as that list
// reaches, the answer stays exact when a copy is rolled back and continues under the same writer
// number, which a plain version vector cannot detect.
//
// The version vector decides only whether two writes conflict. It never decides which of them wins.
type versionVector struct {
	// writer identifies the copy that made the write, or is unknownWriter.
	writer uint32

	// ancestors are the writes that the writer had seen.
	ancestors []span

	// losers are the concurrent writes that this write has beaten in this copy. The next write
	// here has seen them.
	losers []span
}

// unknownWriter is the writer of a write without a version vector. That is either the first write
// of a key, which has no ancestors, or a write whose metadata 0.1.0 or 0.2.0 has stored.
const unknownWriter = 0

// A span is a set of writes of one key. There are three kinds:
//
//   - a single write, whose stamp is both first and last;
//   - a range, which is all writes of one writer from first to last;
//   - the writes of all writers up to last, if first is 0.
type span struct {
	first, last engine.Stamp
	writer      uint32
	tieBreaker  uint32 // the low half of the tie-breaker of the last write
}

func singleWrite(stamp engine.Stamp, writer uint32, tieBreaker uint64) span {
	return span{first: stamp, last: stamp, writer: writer, tieBreaker: uint32(tieBreaker)}
}

func allWritesUpTo(last engine.Stamp) span { return span{last: last} }

func (s span) coversAllWriters() bool { return s.first == 0 }

func (s span) isRange() bool { return !s.coversAllWriters() && s.first < s.last }

// exactSpans is the number of spans above which the oldest writes of a writer are combined into one
// span. Tests lower it.
var exactSpans = 6

// maxSpans limits the size of a metadata entry. The oldest spans beyond it are dropped, which can
// only cause a false conflict.
const maxSpans = 32

// vectorOf decodes the version vector in the metadata, and fills in the ancestors that the encoding
// leaves implicit.
func vectorOf(meta *metadata) versionVector {
	v := meta.vector.unpack()
	if meta.isFirstWrite() || len(v.ancestors) > 0 {
		return v
	}

	if v.writer == unknownWriter {
		// Metadata from 0.1.0 or 0.2.0 tells only the newest stamp that the writer had seen.
		v.ancestors = []span{allWritesUpTo(meta.priorStamp)}
	} else {
		v.ancestors = []span{meta.implicitParent()}
	}
	return v
}

// isFirstWrite reports whether the writer of meta had seen no earlier write of the key.
func (meta *metadata) isFirstWrite() bool { return meta.priorStamp == noStamp }

// hasKnownStamp reports whether meta describes a write with a real stamp. It is false for empty
// metadata, and after damage has destroyed the write or its original metadata.
func (meta *metadata) hasKnownStamp() bool { return meta.stamp > unknownStamp }

// implicitParent returns the ancestor that a vector with a writer but no stored ancestors implies:
// the first write of the key, made by the same copy. This is the most common case, so setParent
// leaves it out of the stored metadata.
func (meta *metadata) implicitParent() span {
	return singleWrite(meta.priorStamp, unknownWriter, meta.tieBreaker)
}

// knownWrites returns every write that a copy has seen if meta is its metadata, including the write
// of meta itself.
func (meta *metadata) knownWrites() []span {
	v := vectorOf(meta)
	known := append(v.ancestors, v.losers...)
	if meta.hasKnownStamp() {
		known = append(known, singleWrite(meta.stamp, v.writer, meta.tieBreaker))
	}
	return known
}

// setParent records that writer made the write of meta after seeing everything that parent knows.
// That includes the parent's increment. meta.version and meta.priorStamp must be set.
func (meta *metadata) setParent(parent *metadata, writer uint32) {
	meta.increment = parent.increment
	if meta.isFirstWrite() {
		return
	}
	v := versionVector{writer: writer, ancestors: compactSpans(parent.knownWrites())}
	if len(v.ancestors) == 1 && v.ancestors[0] == meta.implicitParent() {
		v.ancestors = nil
	}
	meta.vector = v.pack()
}

// addAncestor records that the writer of meta had seen a write that another copy has offered.
func (meta *metadata) addAncestor(ancestor metadata) {
	ancestor.clearLocalKnowledge()
	v := vectorOf(meta)
	v.ancestors = compactSpans(append(v.ancestors, ancestor.knownWrites()...))
	meta.vector = v.pack()
}

// addLoser records that meta has beaten loser in this copy.
func (meta *metadata) addLoser(loser *metadata) {
	// In the usual case, meta already knows every write that loser knows.
	if !loser.vector.hasSpans() && meta.descendsFrom(loser) {
		return
	}

	ancestors := vectorOf(meta).ancestors
	unknown := slices.DeleteFunc(loser.knownWrites(), func(s span) bool { return containsSpan(ancestors, s) })
	v := meta.vector.unpack()
	v.losers = compactSpans(append(v.losers, unknown...))
	meta.vector = v.pack()
}

// addRemoteLoser is addLoser for a loser that another copy has offered.
func (meta *metadata) addRemoteLoser(loser metadata) {
	loser.clearLocalKnowledge()
	meta.addLoser(&loser)
}

// clearLocalKnowledge prepares metadata from another copy for use in this one. It removes the
// writes that only that copy has met, and that the writer of meta had not seen.
func (meta *metadata) clearLocalKnowledge() {
	if !meta.vector.hasSpans() {
		return
	}

	v := meta.vector.unpack()
	v.losers = nil
	if !meta.hasKnownStamp() {
		// Damage has exposed an older value, whose writer did not see the destroyed writes.
		v.ancestors = nil
	}
	meta.vector = v.pack()
}

// descendsFrom reports whether the writer of meta had seen the write of other.
func (meta *metadata) descendsFrom(other *metadata) bool {
	return containsWrite(vectorOf(meta).ancestors, other)
}

// hasLosers reports whether meta has beaten any concurrent write in the copy that meta came from.
func (meta *metadata) hasLosers() bool { return len(meta.vector.unpack().losers) > 0 }

// hasBeaten reports whether meta has already beaten other in the copy that meta came from.
func (meta *metadata) hasBeaten(other *metadata) bool {
	return containsWrite(meta.vector.unpack().losers, other)
}

// containsWrite reports whether any of the spans includes the write of meta.
func containsWrite(spans []span, meta *metadata) bool {
	if !meta.hasKnownStamp() {
		return false
	}
	writer := meta.vector.unpack().writer
	return slices.ContainsFunc(spans, func(s span) bool { return s.includesWrite(meta, writer) })
}

// includesWrite reports whether s includes the write of meta, which writer has made.
func (s span) includesWrite(meta *metadata, writer uint32) bool {
	if meta.stamp < s.first || meta.stamp > s.last {
		return false
	}

	hasSameTieBreaker := s.tieBreaker == uint32(meta.tieBreaker)
	isLastWrite := meta.stamp == s.last && hasSameTieBreaker
	if isLastWrite || s.coversAllWriters() {
		return true
	}
	if !s.isRange() {
		return false
	}

	if writer != unknownWriter {
		return writer == s.writer
	}
	// A first write is never combined into a range. Any other write without a writer was stored by
	// 0.1.0 or 0.2.0, and the tie-breaker has to stand in for its writer.
	return !meta.isFirstWrite() && hasSameTieBreaker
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
	coversWriter := s.coversAllWriters() || (s.isRange() && s.writer == inner.writer)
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

	// Beginning with the oldest spans, combine the spans of each writer until few enough are left.
	for older := len(kept) - 1; older > 0 && len(kept) > exactSpans; older-- {
		if newer, ok := lastSpanOf(kept[older].writer, kept[:older]); ok {
			// The newer span becomes a range that reaches back over the older span.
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
		cmp.Compare(a.tieBreaker, b.tieBreaker),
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
