package cmd

import (
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/repair"
	"kvsh/format"
)

// unverifiedNames accompanies keys that were read from a record that fails its checksum.
const unverifiedNames = "key names read from a damaged record are unverified and may be wrong"

// lossCount says what a repair loses. The log loses whole transactions, each of which may have changed any number of keys,
// and a table loses single changes. A lost MARK or MANIFEST proves no loss, so it is named but not counted. The result is
// empty if the only loss is the doubt about a snapshot.
func lossCount(p *repair.Plan) string {
	var parts, possible []string
	transactions, rest := p.Transactions, p.LossN-p.Transactions
	for _, l := range p.Losses {
		switch {
		case l.Unproven:
			rest -= l.N
		case l.File == log.MarkFile:
			transactions -= l.N
			possible = append(possible, fmt.Sprintf("any transactions after revision %d", l.First-1))
		case l.File == manifest.File:
			rest -= l.N
			possible = append(possible, "any changes that only MANIFEST recorded, such as newer settings")
		}
	}
	if transactions > 0 {
		changes := "an unknown number of changes"
		if p.TransactionChanges > 0 {
			changes = "at least " + format.HumanPlural(p.TransactionChanges, "change")
		}
		parts = append(parts, format.HumanPlural(transactions, "acknowledged transaction")+" with "+changes)
	}
	if rest > 0 {
		parts = append(parts, format.HumanPlural(rest, "acknowledged change"))
	}
	if p.AtLeast && len(parts) > 0 {
		parts[0] = "at least " + parts[0]
	}
	return strings.Join(append(parts, possible...), ", plus ")
}

// unprovenPhrase completes a sentence whose subject is a repair.
const unprovenPhrase = "relies on a snapshot that may be from another history"

// isUnproven reports whether a repair uses data that is not proven to be this database's.
func isUnproven(p *repair.Plan) bool {
	return slices.ContainsFunc(p.Losses, func(l repair.Loss) bool { return l.Unproven })
}

func yesOrNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// lossPhrase says what the user must accept, as the predicate of a sentence whose subject is a repair.
func lossPhrase(p *repair.Plan) string {
	var parts []string
	if count := lossCount(p); count != "" {
		parts = append(parts, "loses "+count)
	}
	if isUnproven(p) {
		parts = append(parts, unprovenPhrase)
	}
	return strings.Join(parts, ", and ")
}

// warnOfSnapshots warns of the snapshots that are from another history, or may be.
func warnOfSnapshots(s *session.Session, p *repair.Plan) {
	for _, d := range p.Diverged {
		s.Warn(fmt.Sprintf("%s is from another history: it differs from this database at revision %d, so only its older data is used", d.Snapshot, d.Rev))
	}
	for _, l := range p.Losses {
		if l.Unproven {
			revs := engine.Gap{First: l.First, Last: l.Last}
			s.Warn(fmt.Sprintf("%s supplies %s, but %s; lost writes or values from a diverged copy cannot be ruled out", l.File, revs, l.Reason))
		}
	}
}

// endUnknownAfterRepair is endUnknownText for a repair, which may have been given backups already.
func endUnknownAfterRepair(rev engine.Rev, hadBackup bool) string {
	if !hadBackup {
		return endUnknownText(rev)
	}
	return session.EndUnknownText(rev) + "; the backup has no later revision of this database, so it cannot tell"
}

// A keyCount is what is known about the number of affected keys.
type keyCount struct {
	min, max int64
	isOpen   bool // there may be more than max
}

// text says how many keys are affected. total is the number of keys in the database, an upper bound unless isExact, or 0
// if it is unknown.
func (c keyCount) text(total int64, isExact bool) string {
	switch {
	case c.isOpen && c.min == 0:
		return "an unknown number of keys affected"
	case c.isOpen:
		return "at least " + format.HumanPlural(c.min, "key") + " affected"
	case c.min < c.max:
		return "up to " + format.HumanPlural(c.max, "key") + " affected"
	case total == 0:
		return format.HumanPlural(c.max, "key") + " affected"
	}
	of := "of"
	if !isExact {
		of = "of at most"
	}
	return fmt.Sprintf("%s %s %s affected", format.HumanCount(c.max), of, format.HumanPlural(max(total, c.max), "key"))
}
