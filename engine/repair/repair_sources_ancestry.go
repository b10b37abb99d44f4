package repair

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/table"
)

// evidence is what the damaged database still knows about its own commits.
type evidence struct {
	stamps         map[engine.Rev]engine.Stamp // from intact records and from the versions in tables
	damaged        map[engine.Rev][]byte       // the log from the start of each damaged record
	links          map[engine.Rev]link         // of the intact records next to the revision of a snapshot
	ancestorStamps map[engine.Rev]engine.Stamp // the commits of proven snapshots; like checkpoints, they cannot show a divergence
}

// A link is the part of an intact record that ties it to its neighbors in the checksum chain.
type link struct {
	sum, prev uint32
	author    []byte
}

func newEvidence() *evidence {
	return &evidence{
		stamps:         make(map[engine.Rev]engine.Stamp),
		damaged:        make(map[engine.Rev][]byte),
		links:          make(map[engine.Rev]link),
		ancestorStamps: make(map[engine.Rev]engine.Stamp),
	}
}

// addRecord adds an intact record to the evidence.
func (e *evidence) addRecord(r *log.Record, snapshots []*sourceSnapshot) {
	e.stamps[r.Rev] = r.Stamp
	for _, s := range snapshots {
		rev := s.Info.SnapshotRev
		if r.Rev+1 == rev || r.Rev == rev+1 {
			e.links[r.Rev] = link{sum: r.Sum, prev: r.Prev, author: bytes.Clone(r.Author)}
		}
	}
}

// addDamaged adds a damaged part of the log to the evidence. It may hold several records.
func (e *evidence) addDamaged(p *log.Piece) {
	first := p.Before.Rev + 1
	e.damaged[first] = p.Raw
	for _, f := range log.Salvage(p.Raw) {
		if f.Rev > first {
			e.damaged[f.Rev] = p.Raw[f.Offset:]
		}
	}
}

// addTableEvidence adds the versions that survive in tables to the evidence, including those that lost only their value.
func (g *gatherer) addTableEvidence() error {
	add := func(v *table.Version) error {
		if _, ok := g.evidence.stamps[v.Rev]; !ok && v.Stamp != unknownStamp {
			g.evidence.stamps[v.Rev] = v.Stamp
		}
		return nil
	}
	for _, l := range g.losses {
		if !l.hasAllKeys {
			continue
		}
		for i := range l.versions {
			_ = add(&l.versions[i])
		}
	}
	b := g.tables.viewAll()
	defer b.Release()
	return scan(g.ctx, b, table.Query{KeysOnly: true}, add)
}

// compare compares every commit that a snapshot mentions with the evidence, and sets s.sharedUpTo and s.divergedAt.
func (g *gatherer) compare(s *sourceSnapshot) error {
	commits := make(map[engine.Rev]engine.Stamp)
	err := table.Each(g.ctx, s.Iter(table.Query{KeysOnly: true}), func(v *table.Version) error {
		commits[v.Rev] = v.Stamp
		return nil
	})
	if err != nil {
		return err
	}
	last := s.Info.SnapshotRev
	commits[last] = s.Info.SnapshotStamp
	isChained, err := g.completesChain(s)
	if err != nil {
		return err
	}

	var shared, differing, suspect []engine.Rev
	for rev, stamp := range commits {
		ours, isKnown := g.evidence.stamps[rev]
		switch {
		case isKnown && ours != stamp:
			differing = append(differing, rev)
		case isKnown, rev == last && isChained, g.db.isCheckpoint(rev, stamp), hasStamp(g.evidence.damaged[rev], stamp),
			stamp > unknownStamp && g.evidence.ancestorStamps[rev] == stamp:
			shared = append(shared, rev)
		case g.hasPlausibleHeader(g.evidence.damaged[rev], rev):
			suspect = append(suspect, rev)
		}
	}

	if len(differing) > 0 {
		s.divergedAt = slices.Min(differing)
	}
	for _, rev := range shared {
		if s.mayShare(rev) {
			s.sharedUpTo = max(s.sharedUpTo, rev)
		}
	}
	// No checksum covers the header of a damaged record, so a later shared commit overrules it.
	for _, rev := range suspect {
		if rev > s.sharedUpTo && s.mayShare(rev) {
			s.divergedAt = rev
		}
	}

	if s.isAncestor() && !g.db.usesOldRule(comparesEachSourceAlone) {
		maps.Copy(g.evidence.ancestorStamps, commits)
	}
	return nil
}

// mayShare reports whether a revision comes before any known divergence.
func (s *sourceSnapshot) mayShare(rev engine.Rev) bool {
	return s.divergedAt == 0 || rev < s.divergedAt
}

// Positions in the frame of a log record, see package log.
const (
	maxLengthSize = 5  // bytes in the length before the record
	stampOffset   = 12 // from the start of the record
)

// hasStamp reports whether a damaged frame was written with the given stamp. Either the stamp is still in the header, or
// putting it there makes the checksum right again.
func hasStamp(frame []byte, stamp engine.Stamp) bool {
	want := binary.LittleEndian.AppendUint64(nil, uint64(stamp))
	for start := 1; start <= maxLengthSize && start+stampOffset < len(frame); start++ { // the length may be damaged
		if bytes.HasPrefix(frame[start+stampOffset:], want) {
			return true
		}
	}
	length, start := binary.Uvarint(frame)
	if start <= 0 || length > uint64(len(frame)-start) || length < stampOffset {
		return false
	}
	patched := bytes.Clone(frame[start:][:length])
	copy(patched[stampOffset:], want)
	return new(log.Record).Parse(patched) == nil
}

// hasPlausibleHeader reports whether the fields on both sides of the stamp in a damaged frame have the expected values,
// which suggests that the stamp is intact too.
func (g *gatherer) hasPlausibleHeader(frame []byte, rev engine.Rev) bool {
	fragments := log.Salvage(frame)
	if len(fragments) == 0 {
		return false
	}
	f := &fragments[0]
	return f.Rev == rev && (f.Origin == g.db.man.Ident.Copy || f.Origin == g.log.lastOrigin)
}

// completesChain reports whether the last commit of a snapshot, encoded as a record, has the checksum that the next record
// in the log expects of its predecessor. A snapshot has neither deletes nor messages, so this works only for commits
// without them.
func (g *gatherer) completesChain(s *sourceSnapshot) (bool, error) {
	rev := s.Info.SnapshotRev
	next, ok := g.evidence.links[rev+1]
	_, isKnown := g.evidence.stamps[rev]
	if isKnown || !ok {
		return false, nil
	}

	r := log.Record{Rev: rev, Stamp: s.Info.SnapshotStamp, Prev: g.evidence.links[rev-1].sum, Author: next.author}
	err := table.Each(g.ctx, s.Iter(table.Query{}), func(v *table.Version) error {
		if v.Rev == rev && len(r.Body) <= engine.MaxTxSize {
			o := log.Operation{Op: log.OpSet, Value: v.Value, Expires: v.Expires}
			o.Family, o.Key = table.SplitKey(v.Key)
			if v.Expires != 0 {
				o.Op = log.OpSetExpiring
			}
			r.Body = log.AppendOperation(r.Body, &o)
			r.Origin = v.Origin
			r.Count++
		}
		return nil
	})

	for _, r.Flags = range []byte{log.FlagAllDurable, 0} {
		encoded := r.AppendTo(nil)
		if binary.LittleEndian.Uint32(encoded[len(encoded)-4:]) == next.prev {
			return true, err
		}
	}
	return false, err
}
