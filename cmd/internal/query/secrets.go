package query

import (
	"iter"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/secret"

	"github.com/spf13/cobra"
)

const skippedSecretsNote = "secrets were skipped"

// SkipSecrets makes Scan and Filter leave out secrets (encrypted values), as --where does. It is
// for commands that analyze values. It wraps c.RunE, which must be set already, so that the command
// ends with a note if it has skipped any.
func (sel *Selector) SkipSecrets(s *session.Session, c *cobra.Command) {
	sel.skipSecrets = true
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		err := run(c, args)
		if sel.skippedSecrets {
			s.Note(skippedSecretsNote)
		}
		return err
	}
}

// A secretSkippingTx is a transaction whose scans leave out secrets.
type secretSkippingTx struct {
	engine.Tx
	skipped *bool // set when a scan meets a secret
}

// Scan applies r.Limit itself, so that secrets do not count towards it.
func (t *secretSkippingTx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	limit := r.Limit
	r.Limit = 0
	return func(yield func(engine.Entry, error) bool) {
		n := 0
		for e, err := range t.Tx.Scan(r) {
			if secret.Is(e.Value) {
				*t.skipped = true
				continue
			}
			n++
			if !yield(e, err) || n == limit {
				return
			}
		}
	}
}
