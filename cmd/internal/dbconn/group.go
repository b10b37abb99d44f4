package dbconn

import (
	"context"
	"errors"

	"kvsh/engine"
)

// An Updater runs the transactions of Update and View in place of the store, as a *local.Group does.
type Updater interface {
	Update(ctx context.Context, fn func(engine.Tx) error) (engine.Rev, error)
}

// WithUpdater calls run, during which Update and View pass their transactions to u and the store stays open.
func (c *Conn) WithUpdater(u Updater, run func()) {
	c.updater = u
	defer func() { c.updater = nil }()
	run()
}

// ErrLeavesGroup ends a read that has joined a group. The script discards its output, commits the group, and runs it again.
var ErrLeavesGroup = errors.New("the command cannot run in a group")

// LeaveGroup returns ErrLeavesGroup if the command runs in a group. A read calls it before it does anything that may wait, or
// that would not see the group's writes.
func (c *Conn) LeaveGroup() error {
	if c.updater != nil {
		return ErrLeavesGroup
	}
	return nil
}
