package repair

import (
	"bytes"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
)

// evidence is what the damaged database still knows about its own commits, by revision. A commit is
// identified by its revision and its stamp (its time). The repair collects the evidence while it
// reads the log and the tables, and then compares each snapshot with it to find out whether both
// have the same timeline (repair_sources_ancestry.go).
type evidence struct {
	// stamps come from intact records and from the versions (single writes of keys) in tables.
	stamps map[engine.Rev]engine.Stamp

	// damagedFrames has the bytes of the log from the start of each damaged record, which may still
	// contain its stamp.
	damagedFrames map[engine.Rev][]byte

	// neighbors has the intact records just before and just after the revision of each snapshot. If
	// the record of that revision is lost, fitsChecksumChain uses them to recognize it.
	neighbors map[engine.Rev]neighborRecord

	// ancestorStamps come from the snapshots that are known to be on this database's timeline. A
	// repair may have made up some of them, so they can show that a commit is shared, but not that
	// it differs.
	ancestorStamps map[engine.Rev]engine.Stamp
}

// A neighborRecord has the fields of an intact record that help to rebuild a lost one next to it.
type neighborRecord struct {
	sum         uint32 // its checksum
	previousSum uint32 // the checksum that it expects of its predecessor
	author      []byte
}

func newEvidence() *evidence {
	return &evidence{
		stamps:         make(map[engine.Rev]engine.Stamp),
		damagedFrames:  make(map[engine.Rev][]byte),
		neighbors:      make(map[engine.Rev]neighborRecord),
		ancestorStamps: make(map[engine.Rev]engine.Stamp),
	}
}

// addRecord adds the stamp of an intact record. It also keeps the record as a neighbor if it is
// next to the revision of one of the snapshots.
func (e *evidence) addRecord(r *log.Record, snapshots []*sourceSnapshot) {
	e.stamps[r.Rev] = r.Stamp
	for _, s := range snapshots {
		if r.Rev+1 == s.rev() || r.Rev == s.rev()+1 {
			e.neighbors[r.Rev] = neighborRecord{sum: r.Sum, previousSum: r.Prev, author: bytes.Clone(r.Author)}
		}
	}
}

// addDamaged adds a damaged piece of the log. The piece begins with the record after the last
// intact one, and may hold further records, whose revisions are read from their unverified headers.
func (e *evidence) addDamaged(piece *log.Piece) {
	first := piece.Before.Rev + 1
	e.damagedFrames[first] = piece.Raw
	for _, fragment := range log.Salvage(piece.Raw) {
		if fragment.Rev > first {
			e.damagedFrames[fragment.Rev] = piece.Raw[fragment.Offset:]
		}
	}
}

// addVersion adds the commit that wrote a version, unless its revision is known already, or the
// repair has made up its stamp (see unknownStamp).
func (e *evidence) addVersion(v *table.Version) {
	_, isKnown := e.stamps[v.Rev]
	if !isKnown && v.Stamp != unknownStamp {
		e.stamps[v.Rev] = v.Stamp
	}
}

// addTableEvidence adds the versions that survive in tables to the evidence, including the versions
// that have lost only their value.
func (g *gatherer) addTableEvidence() error {
	for _, l := range g.losses {
		if !l.hasAllKeys {
			continue
		}
		for i := range l.versions {
			g.evidence.addVersion(&l.versions[i])
		}
	}

	tables := g.tables.viewAll()
	defer tables.Release()
	return scan(g.ctx, tables, table.Query{KeysOnly: true}, func(v *table.Version) error {
		g.evidence.addVersion(v)
		return nil
	})
}
