package query

import (
	"iter"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"

	"github.com/spf13/cobra"
)

// --older-than selects keys by the time of their last write, as find -mtime selects files. Each
// entry carries that time, so the answer does not depend on how much history is kept.
//
// An engine.Range cannot express the condition. Like --where, it is applied by Filter and
// StrictFilter. It comes first, so --where neither tests nor reports the values of recent keys.

// An ageLimit is the value of --older-than. The zero ageLimit admits every entry.
type ageLimit struct {
	span time.Duration

	// cutoff is span before the start of the command. It does not advance, so a key that comes of
	// age while del waits for an answer is not deleted with the keys that were shown.
	cutoff time.Time
}

// BindAge declares --older-than, for a command that selects existing keys rather than changes.
func (sel *Selector) BindAge(c *cobra.Command) {
	c.Flags().Func("older-than", "select keys last written more than `AGE` ago, such as 30d", session.FlagParser(&sel.age, parseAgeLimit))
}

func parseAgeLimit(text string) (ageLimit, error) {
	span, err := times.ParseDuration(text)
	if err != nil {
		return ageLimit{}, err
	}
	if span == 0 {
		// Like an empty --prefix, that would select every key, and may come from an unset variable.
		return ageLimit{}, exit.Usagef("the age must be positive")
	}
	// Stamps are rounded down to milliseconds, so the cutoff must be too.
	cutoff := time.Now().Add(-span).Truncate(time.Millisecond)
	return ageLimit{span, cutoff}, times.CheckMinutes(text, span)
}

// HasAge reports whether --older-than was given.
func (sel *Selector) HasAge() bool { return sel.age.span != 0 }

// IsOldEnough reports whether an entry satisfies --older-than. Without that flag, every entry does.
func (sel *Selector) IsOldEnough(e *engine.Entry) bool {
	if !sel.HasAge() {
		return true
	}
	// A time in 1970 is unknown: the write is not committed yet, a repair has lost its time, or the
	// clock was not set.
	const startOf1971 = 365 * 24 * 60 * 60
	written := e.Stamp.Time()
	return written.Unix() >= startOf1971 && written.Before(sel.age.cutoff)
}

// checkAgesAreKnown refuses --older-than for a data file, whose rows are dated when it is read.
func (sel *Selector) checkAgesAreKnown(s *session.Session) error {
	if sel.HasAge() && session.IsDataFile(s.Path()) {
		return exit.Usagef("--older-than cannot be used with a data file, which does not say when its rows were written").
			WithHint("to select by a time in a field, write a condition such as -w 'updated<-30d'")
	}
	return nil
}

// onlyOld wraps tx so that its scans apply --older-than, if that was given.
func (sel *Selector) onlyOld(tx engine.Tx) engine.Tx {
	if !sel.HasAge() {
		return tx
	}
	return oldKeysTx{tx, sel}
}

// An oldKeysTx is a transaction whose scans yield only the entries that satisfy --older-than.
type oldKeysTx struct {
	engine.Tx
	sel *Selector
}

func (t oldKeysTx) In(family string) engine.Tx { return oldKeysTx{t.Tx.In(family), t.sel} }

// Scan applies r.Limit itself, so that recent keys do not count towards it.
func (t oldKeysTx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	limit := r.Limit
	r.Limit = 0
	return func(yield func(engine.Entry, error) bool) {
		n := 0
		for e, err := range t.Tx.Scan(r) {
			if err == nil && !t.sel.IsOldEnough(&e) {
				continue
			}
			n++
			if !yield(e, err) || n == limit {
				return
			}
		}
	}
}

func (t oldKeysTx) Count(r engine.Range) (int64, error) {
	r.KeysOnly = true
	return countByScan(t, r)
}
