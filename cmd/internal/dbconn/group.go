package dbconn

import (
	"context"
	"errors"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/local"
)

// CanGroup reports whether the next writes may share an fsync.
func (c *Conn) CanGroup() bool {
	return c.tx == nil && !c.options.DryRun && c.CheckWritable() == nil
}

// ErrNoGroup means that the database is on a server, does not exist yet, has been replaced or
// cannot be opened. A single write can deal with each of those.
var ErrNoGroup = errors.New("the writes cannot share a commit")

// WithGroup calls run under the write lock, and then commits its writes with one fsync. run must
// not wait or print, and should return once isFull reports true. It requires CanGroup.
func (c *Conn) WithGroup(ctx context.Context, run func(isFull func() bool)) error {
	key, _ := c.host.Key()
	if c.store == nil && !dbpath.IsDatabase(key.Path) {
		return ErrNoGroup
	}
	store, _ := c.Open(ToRead)
	db, isLocal := store.(*local.DB)
	if !isLocal {
		return ErrNoGroup
	}
	defer func() { c.group = nil }()
	err := db.UpdateGroup(ctx, func(g *local.Group) {
		c.group = g.Update
		run(g.IsFull)
	})
	isGone := errors.Is(err, engine.ErrNoDatabase) || errors.Is(err, engine.ErrReplaced)
	if isGone && c.group == nil {
		return ErrNoGroup
	}
	return err
}

// WithFailedGroup calls run, whose reads and writes fail with err.
func (c *Conn) WithFailedGroup(err error, run func()) {
	c.group = func(context.Context, func(engine.Tx) error) (engine.Rev, error) { return 0, err }
	defer func() { c.group = nil }()
	run()
}

// ErrLeavesGroup ends a read that has joined a group. The script discards its output, commits the group, and runs it again.
var ErrLeavesGroup = errors.New("the command cannot run in a group")

// LeaveGroup returns ErrLeavesGroup if the command runs in a group. A read calls it before it does anything that may wait, or
// that would not see the group's writes.
func (c *Conn) LeaveGroup() error {
	if c.group != nil {
		return ErrLeavesGroup
	}
	return nil
}
