package cmd

import (
	"fmt"
	"strings"

	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/repair"
	"kvsh/format"
)

// unverifiedNames accompanies keys that were read from a record that fails its checksum.
const unverifiedNames = "key names read from a damaged record are unverified and may be wrong"

// lossCount says what a repair loses. The log loses whole transactions, each of which may have changed any number of keys,
// and a table loses single changes. A lost MARK or MANIFEST proves no loss, so it is named but not counted.
func lossCount(p *repair.Plan) string {
	var parts, possible []string
	transactions, rest := p.Transactions, p.LossN-p.Transactions
	for _, l := range p.Losses {
		switch l.File {
		case log.MarkFile:
			transactions -= l.N
			possible = append(possible, fmt.Sprintf("any transactions after revision %d", l.First-1))
		case manifest.File:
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

// affectedText says how many keys are affected. It leaves out the total if that is unknown: 0, or beside a lower bound.
func affectedText(affected, total int64, atLeast bool) string {
	if atLeast {
		return "at least " + format.HumanPlural(affected, "key") + " affected"
	}
	if total == 0 {
		return format.HumanPlural(affected, "key") + " affected"
	}
	return fmt.Sprintf("%s of %s affected", format.HumanCount(affected), format.HumanPlural(max(total, affected), "key"))
}
