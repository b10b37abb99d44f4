package repair

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
)

// This file finds out how many commits a snapshot shares with the damaged database. The database ID
// does not tell, because a copy may have been written to separately, or an older copy put back.
//
// A commit is identified by its revision and its stamp (its time), and two timelines that share a
// commit share all earlier commits. Every version of a key in a snapshot names the commit that
// wrote it, so those commits are compared with the evidence that survives in the database:
//
//	revision           1     2     3     4     5
//	database's stamp   100   lost  120   lost  140
//	snapshot's stamp   100   110   120   133   145
//
// Here the snapshot shares the commits up to revision 3, and is known to have diverged at revision
// 5. Revision 4 is not shared, because the absence of a contradiction proves nothing. (Two copies
// that commit the same revision in the same millisecond may look alike.)

// compare compares the commits of a snapshot with the evidence. It sets s.sharedUpTo and
// s.divergedAt. If the snapshot's last commit is shared, its commits become evidence for the
// snapshots that are compared later.
func (g *gatherer) compare(s *sourceSnapshot) error {
	commits, err := g.commitsOf(s)
	if err != nil {
		return err
	}
	isLastCommitChained, err := g.fitsChecksumChain(s)
	if err != nil {
		return err
	}

	var shared, different, probablyDifferent []engine.Rev
	for rev, stamp := range commits {
		ourStamp, isKnown := g.evidence.stamps[rev]
		switch {
		case isKnown && ourStamp != stamp:
			different = append(different, rev)
		case isKnown:
			shared = append(shared, rev)
		case rev == s.rev() && isLastCommitChained:
			shared = append(shared, rev)
		case g.hasTraceOfCommit(rev, stamp):
			shared = append(shared, rev)
		case g.hasPlausibleHeader(rev):
			// The damaged record seems to have an intact stamp, and it is not this one.
			probablyDifferent = append(probablyDifferent, rev)
		}
	}
	s.setSharedCommits(shared, different, probablyDifferent)

	if s.isAncestor() {
		maps.Copy(g.evidence.ancestorStamps, commits)
	}
	return nil
}

// commitsOf returns the stamp of each commit that a snapshot mentions, by revision.
func (g *gatherer) commitsOf(s *sourceSnapshot) (map[engine.Rev]engine.Stamp, error) {
	commits := make(map[engine.Rev]engine.Stamp)
	err := table.Each(g.ctx, s.Iter(table.Query{KeysOnly: true}), func(v *table.Version) error {
		commits[v.Rev] = v.Stamp
		return nil
	})
	if err != nil {
		return nil, err
	}
	commits[s.rev()] = s.Info.SnapshotStamp
	return commits, nil
}

// setSharedCommits derives sharedUpTo and divergedAt from unsorted lists of revisions. A commit
// that looks shared does not count if an earlier one is known to differ.
func (a *assessment) setSharedCommits(shared, different, probablyDifferent []engine.Rev) {
	if len(different) > 0 {
		a.divergedAt = slices.Min(different)
	}
	for _, rev := range shared {
		if a.mayShare(rev) {
			a.sharedUpTo = max(a.sharedUpTo, rev)
		}
	}

	// No checksum covers the header of a damaged record, so a later shared commit overrules it.
	for _, rev := range probablyDifferent {
		if rev > a.sharedUpTo && a.mayShare(rev) {
			a.divergedAt = rev
		}
	}
}

// mayShare reports whether a revision comes before any known divergence.
func (a *assessment) mayShare(rev engine.Rev) bool { return !a.hasDiverged() || rev < a.divergedAt }

// hasTraceOfCommit reports whether the database is known to have had a commit of which neither an
// intact record nor a version survives. The trace can be in the metadata files MANIFEST and MARK,
// in the bytes of a damaged record, or in another snapshot whose commits are all shared.
func (g *gatherer) hasTraceOfCommit(rev engine.Rev, stamp engine.Stamp) bool {
	if g.db.namesCommit(rev, stamp) {
		return true
	}
	if wasWrittenWithStamp(g.evidence.damagedFrames[rev], stamp) {
		return true
	}
	isRealStamp := stamp > unknownStamp
	return isRealStamp && g.evidence.ancestorStamps[rev] == stamp
}

// A frame is a log record with its length in front. Package log defines the format.
const (
	maxLengthSize = 5  // the length is a varint of at most this many bytes
	stampOffset   = 12 // from the start of the record
	checksumSize  = 4  // the checksum ends the record
)

// wasWrittenWithStamp reports whether a damaged frame was written with the given stamp.
func wasWrittenWithStamp(frame []byte, stamp engine.Stamp) bool {
	want := binary.LittleEndian.AppendUint64(nil, uint64(stamp))

	// The stamp may still be in the header. The length may be damaged, so try each of its sizes.
	for start := 1; start <= maxLengthSize && start+stampOffset < len(frame); start++ {
		if bytes.HasPrefix(frame[start+stampOffset:], want) {
			return true
		}
	}

	// If only the stamp is damaged, putting it back makes the checksum right again.
	length, start := binary.Uvarint(frame)
	isWholeRecord := start > 0 && length <= uint64(len(frame)-start)
	if !isWholeRecord || length < stampOffset {
		return false
	}
	patched := bytes.Clone(frame[start:][:length])
	copy(patched[stampOffset:], want)
	return new(log.Record).Parse(patched) == nil
}

// hasPlausibleHeader reports whether the database has a damaged record of a revision, in which the
// fields on both sides of the stamp have the expected values. Then the stamp is probably intact.
func (g *gatherer) hasPlausibleHeader(rev engine.Rev) bool {
	fragments := log.Salvage(g.evidence.damagedFrames[rev])
	if len(fragments) == 0 {
		return false
	}
	header := &fragments[0]
	hasExpectedOrigin := header.Origin == g.db.man.Ident.Copy || header.Origin == g.log.lastOrigin
	return header.Rev == rev && hasExpectedOrigin
}

// fitsChecksumChain reports whether the last commit of a snapshot is the commit whose record the
// database has lost at that revision. Each record has the checksum of its predecessor. So the
// function rebuilds the lost record from the current versions of the snapshot, and compares its
// checksum with the checksum that the next record expects.
//
// Those versions show neither deletes nor messages, so this works only for commits without them. A
// result of false therefore does not show that the commits differ.
func (g *gatherer) fitsChecksumChain(s *sourceSnapshot) (bool, error) {
	_, isKnown := g.evidence.stamps[s.rev()]
	next, hasNext := g.evidence.neighbors[s.rev()+1]
	if isKnown || !hasNext {
		return false, nil
	}

	record, err := g.rebuildLastRecord(s)
	if err != nil {
		return false, err
	}
	record.Prev = g.evidence.neighbors[s.rev()-1].sum

	// The versions have neither the author nor the flags of the commit. Guess that the author was
	// the same as in the next record, and try the flags with and without FlagAllDurable.
	record.Author = next.author
	for _, flags := range []byte{log.FlagAllDurable, 0} {
		record.Flags = flags
		encoded := record.AppendTo(nil)
		if binary.LittleEndian.Uint32(encoded[len(encoded)-checksumSize:]) == next.previousSum {
			return true, nil
		}
	}
	return false, nil
}

// rebuildLastRecord returns a record with the values that the last commit of a snapshot wrote.
func (g *gatherer) rebuildLastRecord(s *sourceSnapshot) (log.Record, error) {
	record := log.Record{Rev: s.rev(), Stamp: s.Info.SnapshotStamp}
	err := table.Each(g.ctx, s.Iter(table.Query{}), func(v *table.Version) error {
		if v.Rev != s.rev() || len(record.Body) > engine.MaxTxSize {
			return nil
		}
		op := log.Operation{Op: log.OpSet, Value: v.Value, Expires: v.Expires}
		op.Family, op.Key = table.SplitKey(v.Key)
		if v.Expires != 0 {
			op.Op = log.OpSetExpiring
		}
		record.Body = log.AppendOperation(record.Body, &op)
		record.Origin = v.Origin
		record.Count++
		return nil
	})
	return record, err
}
