package cmd

import (
	"fmt"
	"strings"

	"kvsh/engine/repair"
	"kvsh/format"
)

// lossCount says what a repair loses. The log loses whole transactions, each of which may have changed any number of keys,
// and a table loses single changes.
func lossCount(p *repair.Plan) string {
	var parts []string
	if p.Transactions > 0 {
		changes := "an unknown number of changes"
		if p.TransactionChanges > 0 {
			changes = "at least " + format.HumanPlural(p.TransactionChanges, "change")
		}
		parts = append(parts, format.HumanPlural(p.Transactions, "acknowledged transaction")+" with "+changes)
	}
	if rest := p.LossN - p.Transactions; rest > 0 {
		parts = append(parts, format.HumanPlural(rest, "acknowledged change"))
	}
	text := strings.Join(parts, ", plus ")
	if p.AtLeast {
		return "at least " + text
	}
	return text
}

// affectedText says how many keys are affected. If that is a lower bound, the total is unknown too and is left out.
func affectedText(affected, total int64, atLeast bool) string {
	if atLeast {
		return "at least " + format.HumanPlural(affected, "key") + " affected"
	}
	return fmt.Sprintf("%s of %s affected", format.HumanCount(affected), format.HumanPlural(max(total, affected), "key"))
}
