package query

import (
	"strconv"
	"strings"

	"kvsh/cmd/internal/session"
	"kvsh/format"
)

// Outline returns the outline of a command that changes the selected keys. It has the conditions on
// keys in full, but only the fields of --where, whose operands may be values.
func (sel *Selector) Outline(command string) session.Outline {
	o := session.Outline{command}.
		With("", sel.Pattern).
		With("--prefix", sel.Prefix).
		With("--suffix", sel.Suffix).
		With("--contains", sel.Contains).
		With("--regex", sel.Regex).
		With("--from", sel.From).
		With("--to", sel.To).
		WithFields("-w", sel.Where.parsed().Fields)
	if sel.HasAge() {
		o = o.With("--older-than", strings.ReplaceAll(format.HumanDuration(sel.age.span), " ", ""))
	}
	if sel.Limit > 0 {
		o = o.With("--limit", strconv.Itoa(sel.Limit))
		if sel.reverse {
			o = append(o, "--reverse")
		}
	}

	if len(o) == 1 {
		return append(o, "--all")
	}
	return o
}
