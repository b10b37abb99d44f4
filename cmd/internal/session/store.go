package session

import (
	"cmp"
	"context"
	"errors"
	"os"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/manifest"
)

// Author returns who commits: KVSH_AUTHOR, or user@host.
func (s *Session) Author() string {
	if s.author == "" {
		s.author = s.Getenv("KVSH_AUTHOR")
	}
	if s.author == "" {
		user := cmp.Or(s.Getenv("USER"), s.Getenv("LOGNAME"))
		if user == "" { // as in a container or a service
			user = manifest.UserName(os.Getuid())
		}
		host, _ := os.Hostname()
		s.author = user + "@" + host
	}
	return s.author
}

// CheckWritable returns an error if the session must not write.
func (s *Session) CheckWritable() error {
	switch {
	case s.Damaged && s.Settings.ReadOnly:
		return Refusedf("read-only, since the database is damaged").WithHint("see what a repair would do", "repair")
	case s.Settings.ReadOnly:
		return engine.ErrReadOnly
	case engine.IsReserved(s.Settings.Family):
		return Refusedf("column family %s is internal to the database", Quoted(s.Settings.Family)).
			WithHint("you can read it, but names that begin with a dot are reserved")
	}
	return nil
}

// Open returns the store. It opens the store if it is not open, or if the settings have changed.
func (s *Session) Open(want Access) (Store, error) {
	if want == ToWrite {
		if err := s.CheckWritable(); err != nil {
			return nil, err
		}
	}
	key := OpenKey{Path: s.Path(), ReadOnly: s.Settings.ReadOnly, Wait: s.Settings.EngineWait(), Author: s.Author(), Background: s.Serving}
	if key.Path == "" {
		return nil, ErrNoName
	}
	if s.Store != nil {
		if s.Tx != nil || s.OpenedAs == key || IsMemory(key.Path) {
			return s.Store, nil
		}
		// The settings of this line differ from those of the line before, or another database is at the path now.
		if err := s.CloseStore(); err != nil {
			return nil, err
		}
	}
	if want == ToWrite {
		if err := s.MakeParents(); err != nil {
			return nil, err
		}
	}
	store, err := s.OpenStore(key, want, s.engineNotice)
	if err != nil {
		return nil, err
	}
	s.Store, s.OpenedAs = store, key
	return store, nil
}

// Reopen is Open for a command that reads, but opens the store again if it is open already.
func (s *Session) Reopen() (Store, error) {
	s.OpenedAs = OpenKey{}
	return s.Open(ToRead)
}

// Files opens the database for a command that needs its files. It returns the error of CheckHasFiles.
func (s *Session) Files() (*local.DB, error) {
	if err := CheckHasFiles(s.Path()); err != nil {
		return nil, err
	}
	store, err := s.Open(ToRead) // the command does not create a database
	if err != nil {
		return nil, err
	}
	return store.(*local.DB), nil
}

// View runs fn on the open transaction, or on the newest state.
func (s *Session) View(ctx context.Context, fn func(engine.Tx) error) error {
	if s.Tx != nil {
		return fn(s.Family(s.Tx.WithContext(ctx)))
	}
	store, err := s.Open(ToRead)
	if err != nil {
		return err
	}
	s.WarnIfEndUnknown(ctx)
	began := false
	err = store.View(ctx, func(tx engine.Tx) error {
		began = true
		return fn(s.Family(tx))
	})
	if !began && errors.Is(err, engine.ErrReplaced) {
		s.Refresh()
		return s.View(ctx, fn)
	}
	return err
}

// Family returns the transaction in the column family of the settings.
func (s *Session) Family(tx engine.Tx) engine.Tx {
	if s.Settings.Family == "" {
		return tx
	}
	return tx.In(s.Settings.Family)
}

// OpenOrEmpty opens the store to read, or returns an empty one in memory, which need not be closed.
func (s *Session) OpenOrEmpty() (Store, error) {
	store, err := s.Open(ToRead)
	if errors.Is(err, engine.ErrNoDatabase) {
		return local.Memory(local.Options{}), nil
	}
	return store, err
}

// Begin begins the transaction of the commands that follow. It does not create a database: the commit does.
func (s *Session) Begin(ctx context.Context) error {
	tx, err := s.begin(ctx, func() (Store, error) { return s.Open(Access(!s.Settings.ReadOnly)) })
	s.Tx = tx
	return err
}

// begin begins a transaction of the store that open returns.
func (s *Session) begin(ctx context.Context, open func() (Store, error)) (engine.OpenTx, error) {
	store, err := open()
	if err != nil {
		return nil, err
	}
	tx, err := store.Begin(ctx)
	if errors.Is(err, engine.ErrReplaced) {
		s.Refresh()
		return s.begin(ctx, open)
	}
	return tx, err
}
