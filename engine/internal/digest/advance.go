package digest

import (
	"bytes"
	"context"
	"errors"
	"time"

	"kvsh/engine"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// A digest advances by adding the new version of each changed key, and removing the old one. To find the old one may take a read from
// the disk for each key. So the work has a deadline, and what is left is stored for later calls.

// A Progress holds a complete digest, and a partly computed one for a later revision.
type Progress struct {
	Digest
	next   Digest // has the keys before cursor at its revision, and the others as Digest has them; zero: no work is left
	cursor string // an internal key
}

const (
	// maxCatchUp is how many flushed versions Advance is willing to begin on, if the digest is missing or an older release has left
	// it behind. A larger database gets its digest from a compaction.
	maxCatchUp = 1 << 20

	// Advance looks at the clock only after this much work, so that it makes progress on a busy machine, and never leaves the digest of a
	// small database behind.
	minLeaps = 32
	minKeys  = 1 << 16
)

var errDeadline = errors.New("the digest is out of time")

// Advance returns the digest of a revision, or the progress toward it at the deadline. unflushed, if not nil, returns a source with
// the versions that the tables lack.
//
// If Advance cannot read what it needs, it returns the newest digest that it has. That one is still true of its own revision.
func Advance(ctx context.Context, b *view.Base, to engine.Rev, unflushed func(table.Query) table.Source, deadline time.Time) Progress {
	a := advance{Progress: storedProgress(b.Man), base: b, unflushed: unflushed, deadline: deadline}
	if a.next.Rev == 0 && a.flushedSince() > maxCatchUp {
		return a.Progress
	}
	for a.Rev < to {
		if a.next.Rev == 0 {
			a.next = a.Digest
			a.next.Rev = to
		}
		switch err := a.finishNext(ctx); {
		case err == nil:
			a.Progress = Progress{Digest: a.next}
		case errors.Is(err, errDeadline):
			return a.Progress
		default:
			return Progress{Digest: a.Digest}
		}
	}
	return a.Progress
}

// An advance is the state of one call of Advance.
type advance struct {
	Progress
	base      *view.Base
	unflushed func(table.Query) table.Source
	deadline  time.Time
}

// flushedSince returns the number of versions in the tables that have changes which the digest lacks.
func (a *advance) flushedSince() (versions int64) {
	for _, line := range a.base.Man.Tables {
		if line.MaxRev > a.Rev {
			versions += line.Ref.Entries
		}
	}
	return versions
}

// finishNext applies the changes of the keys from a.cursor on to a.next. If it returns errDeadline, it has moved the cursor.
func (a *advance) finishNext(ctx context.Context) error {
	keys := table.Query{Lo: []byte(a.cursor), KeysOnly: true}
	var changed []table.Source
	if a.unflushed != nil {
		changed = append(changed, a.unflushed(keys))
	}
	if flushed := tablesAfter(a.base, a.Rev); len(flushed.Runs) > 0 { // A merge of one source costs nothing.
		changed = append(changed, flushed.Source(keys))
	}

	before := stateCursor{tables: tablesAfter(a.base, 0), at: a.Rev}
	defer before.close()

	var seen, checkedLeaps int
	var previous []byte
	return table.Each(ctx, table.Merge(changed, false), func(v *table.Version) error {
		if v.Rev > a.next.Rev || bytes.Equal(v.Key, previous) { // This is table.Latest, without its cost for each key.
			return nil
		}
		previous = v.Key

		seen++
		hasWorked := seen%minKeys == 0 || before.leaps > max(checkedLeaps, minLeaps)
		checkedLeaps = before.leaps
		if hasWorked && time.Now().After(a.deadline) {
			a.cursor = string(v.Key)
			return errDeadline
		}

		if v.Rev <= a.Rev {
			return nil
		}
		old, err := before.find(v.Key)
		a.next.replace(old, v)
		return err
	})
}

// A stateCursor finds the versions, without values, that ascending keys have in the tables at one revision.
type stateCursor struct {
	tables  *view.Selection
	at      engine.Rev
	source  table.Source   // nil before the first find
	current *table.Version // of source; nil at its end
	isFound bool           // find has returned current
	skip    table.Skip     // of source
	leaps   int            // seeks and long skips, each of which may have read a block
}

// maxSteps is how many versions a stateCursor passes before it seeks instead.
const maxSteps = 32

// find returns the version of a key, or nil if it had none. The result is valid until the next call.
func (c *stateCursor) find(ikey []byte) (*table.Version, error) {
	if c.at == 0 {
		return nil, nil
	}

	if c.skip.Skipped >= maxSteps {
		c.leaps++
	}
	c.skip = table.Skip{}
	if c.source == nil {
		c.seek(ikey)
	}
	if c.isFound {
		c.isFound = false
		c.step()
	}

	for steps := 0; c.current != nil; steps++ {
		order := bytes.Compare(c.current.Key, ikey)
		switch {
		case order > 0:
			return nil, nil
		case order == 0 && c.current.Rev <= c.at:
			c.isFound = true
			return c.current, nil
		case order < 0 && c.isSeekCheaper(steps):
			c.seek(ikey)
		default:
			c.step()
			c.skip.To = ikey // The first step is often enough, and is faster without it.
		}
	}
	return nil, c.source.Err()
}

// isSeekCheaper reports whether find should stop stepping. Each run may first skip ahead within the block that it has read already.
func (c *stateCursor) isSeekCheaper(steps int) bool {
	return steps > len(c.tables.Runs) && steps+c.skip.Skipped >= maxSteps
}

// seek moves to the first version of the first key from ikey on.
func (c *stateCursor) seek(ikey []byte) {
	c.close()
	c.source = c.tables.Source(table.Query{Lo: ikey, KeysOnly: true, At: c.at, Skip: &c.skip})
	c.leaps++
	c.step()
}

func (c *stateCursor) step() {
	c.current = nil
	if c.source.Next() {
		c.current = c.source.Cur()
	}
}

func (c *stateCursor) close() {
	if c.source != nil {
		c.source.Close()
	}
}
