package digest

import (
	"bytes"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// A stateCursor looks up the versions that keys have in the tables at one revision. The keys must
// be looked up in ascending order, so that one scan can serve many of them.
//
// There are three ways to reach the next key, from the cheapest to the most expensive:
//
//   - A step moves the scan to the next version.
//   - A skip (table.Skip) lets each table pass over versions within the block that it has read.
//   - A seek begins a new scan at the key, which may read a block of each table from the disk.
//
// The cursor tries them in this order, so both dense and scattered keys are cheap.
type stateCursor struct {
	tables *view.Selection
	at     engine.Rev

	scan        table.Source   // nil before the first lookup
	skip        table.Skip     // tells scan which key is wanted, and counts the skipped versions
	current     *table.Version // the version at which scan stands, or nil at its end
	wasReturned bool           // find has returned current

	// blockReads counts the seeks and the long skips, each of which may have read a block.
	blockReads int
}

// maxSteps is how many versions a stateCursor passes before it seeks instead.
const maxSteps = 32

// find returns the version of an internal key without its value, or nil if the key had none. The
// result is valid until the next call.
func (c *stateCursor) find(ikey []byte) (*table.Version, error) {
	if c.at == 0 {
		// The state before the first commit is empty.
		return nil, nil
	}

	// Count a long skip in the previous lookup as a block read. Then start the scan if this is the
	// first lookup, or move past the previous result.
	if c.skip.Skipped >= maxSteps {
		c.blockReads++
	}
	c.skip = table.Skip{}
	if c.scan == nil {
		c.seek(ikey)
	}
	if c.wasReturned {
		c.wasReturned = false
		c.step()
	}

	for steps := 0; c.current != nil; steps++ {
		order := bytes.Compare(c.current.Key, ikey)
		switch {
		case order > 0:
			return nil, nil
		case order == 0 && c.current.Rev <= c.at:
			c.wasReturned = true
			return c.current, nil
		case order < 0 && c.isSeekCheaper(steps):
			c.seek(ikey)
		default:
			// Skipping begins with the second step. The first is often enough, and is faster
			// without it.
			c.step()
			c.skip.To = ikey
		}
	}
	return nil, c.scan.Err()
}

// isSeekCheaper reports whether find should seek after so many steps toward one key. That is so
// once it has passed maxSteps versions, counting the skipped ones. But it first allows a step for
// each sorted run of tables, so that each can skip ahead within the block that it has read already.
func (c *stateCursor) isSeekCheaper(steps int) bool {
	return steps > len(c.tables.Runs) && steps+c.skip.Skipped >= maxSteps
}

// seek moves to the first version of the first key from ikey on.
func (c *stateCursor) seek(ikey []byte) {
	c.close()
	c.scan = c.tables.Source(table.Query{Lo: ikey, KeysOnly: true, At: c.at, Skip: &c.skip})
	c.blockReads++
	c.step()
}

func (c *stateCursor) step() {
	c.current = nil
	if c.scan.Next() {
		c.current = c.scan.Cur()
	}
}

func (c *stateCursor) close() {
	if c.scan != nil {
		c.scan.Close()
	}
}
