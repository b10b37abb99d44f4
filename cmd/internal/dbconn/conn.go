package dbconn

import (
	"context"
	"errors"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/local"
)

// A Conn is a connection to one database at a time. It opens the store when a command first needs
// it, and keeps it for the commands that follow. It is not safe for concurrent use.
type Conn struct {
	host    Host
	options *Options

	store      Store   // nil until it is needed
	openedAs   OpenKey // zero if store has to be opened again
	isInMemory bool    // store is the database mem:
	memory     Store   // the database mem:, while a command visits another one

	// At most one of these two is set. They decide where a read or a write goes.
	tx      *Tx
	updater Updater

	hasCommitted bool
	lostURL      string // see HasLost
	endChecked   Store  // the last store that WarnIfEndUnknown has checked
}

// Options are the flags that change what a read or a write does. The owner of a Conn may change them
// between commands.
type Options struct {
	Family   string // column family; empty for the default family
	ReadOnly bool   // refuse writes
	DryRun   bool   // do everything except commit
}

// A Host is all that a Conn needs from the program around it.
type Host interface {
	// Key names the store that the running command wants. If anyTable is true, an open store may
	// differ from it in the field Table.
	Key() (key OpenKey, anyTable bool)

	// Open is like OpenStore, but may know more kinds of files.
	Open(key OpenKey, want Access) (Store, error)

	// ReadOnlyError returns the error for a write under Options.ReadOnly.
	ReadOnlyError() error

	// RejectedWrite adapts the error of a write that was not added to the open transaction.
	RejectedWrite(err error) error

	// Previewer returns a function that shows the changes of a dry run, or nil if nobody watches.
	Previewer(ctx context.Context) func(Changes) error

	// HoldSignals keeps a signal from ending the process during the commit that follows.
	HoldSignals()

	Warn(text string)
}

// New returns a Conn that has opened nothing yet.
func New(host Host, options *Options) *Conn { return &Conn{host: host, options: options} }

// Open returns the store. It opens the store if it is not open, or if the host wants another one.
func (c *Conn) Open(want Access) (Store, error) {
	if want == ToWrite {
		if err := c.CheckWritable(); err != nil {
			return nil, err
		}
	}
	key, anyTable := c.host.Key()
	if key.Path == "" {
		return nil, dbpath.ErrNoName
	}
	if anyTable {
		c.openedAs.Table = key.Table
	}
	if c.store != nil {
		isInUse := c.tx != nil || c.updater != nil
		isWanted := c.openedAs == key || (c.isInMemory && dbpath.IsMemory(key.Path))
		if isInUse || isWanted {
			return c.store, nil
		}
		if c.isInMemory { // closing it would discard its data
			c.memory, c.store = c.store, nil
		}
		// Either this command's settings differ from the previous command's, or the database has been replaced.
		if _, isLocal := c.store.(*local.DB); !isLocal && c.isReplaced() {
			c.host.Warn("the server has lost some or all of its data; continuing with whatever is left")
			c.lostURL = key.Path
		}
		if err := c.CloseStore(); err != nil {
			return nil, err
		}
	}
	if c.memory != nil && dbpath.IsMemory(key.Path) {
		c.Adopt(c.memory, key)
		return c.store, nil
	}
	store, err := c.host.Open(key, want)
	if err != nil {
		return nil, err
	}
	c.Adopt(store, key)
	return store, nil
}

// OpenOrEmpty opens the store for reading. If the database does not exist, it returns an empty in-memory store, which
// need not be closed.
func (c *Conn) OpenOrEmpty() (Store, error) {
	store, err := c.Open(ToRead)
	if errors.Is(err, engine.ErrNoDatabase) {
		return local.Memory(local.Options{}), nil
	}
	return store, err
}

// Adopt makes a store that the caller has opened the current one. It does not close the previous one.
func (c *Conn) Adopt(store Store, key OpenKey) {
	c.store, c.openedAs, c.isInMemory = store, key, dbpath.IsMemory(key.Path)
	if c.isInMemory {
		c.memory = nil
	}
}

// Store returns the open store, or nil.
func (c *Conn) Store() Store { return c.store }

// OpenedAs returns the key of the open store.
func (c *Conn) OpenedAs() OpenKey { return c.openedAs }

// CloseStore closes the store, if it is open. The next command that needs it opens it again.
func (c *Conn) CloseStore() error {
	if c.store == nil {
		return nil
	}
	err := c.store.Close()
	c.store = nil
	return err
}
