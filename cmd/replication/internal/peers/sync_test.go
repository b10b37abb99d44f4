package peers

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/syncer"
)

// newDatabase returns a database with one key, and its path.
func newDatabase(t *testing.T, key string) (*local.DB, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), key+".kv")
	db, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if err := db.Update(t.Context(), func(tx engine.Tx) error { return tx.Set(key, nil) }); err != nil {
		t.Fatal(err)
	}
	return db, path
}

func openDirectory(path string, create bool) (syncer.Store, error) {
	db, err := local.Open(path, local.Options{MustExist: !create})
	if err != nil {
		return nil, err
	}
	return db, nil
}

// newSync returns a sync --once of a database with one key.
func newSync(t *testing.T, operands ...string) *Sync {
	t.Helper()
	db, path := newDatabase(t, "here")
	return &Sync{
		Options: syncer.Options{Once: true}, Dialer: newDialer(), Path: path, Store: db,
		Line: append([]string{"sync"}, operands...),
		Warn: func(text string) { t.Errorf("warning: %s", text) },
	}
}

func TestSyncWithDatabase(t *testing.T) {
	_, other := newDatabase(t, "there")
	s := newSync(t, other)
	var received, sent int
	s.Options.InSync = func(here, there syncer.Arrived) { received, sent = here.Keys, there.Keys }
	if err := s.WithDatabase(t.Context(), other, openDirectory); err != nil || received != 1 || sent != 1 {
		t.Errorf("WithDatabase = %v, with %d keys received and %d sent, want 1 and 1", err, received, sent)
	}
	if err := s.WithDatabase(t.Context(), s.Path+"/.", openDirectory); exit.Status(err) != exit.Usage {
		t.Errorf("WithDatabase of the same database = %v, want a usage error", err)
	}
}

// Only a real sync with Create makes a database, and never in a folder that is meant for other files.
func TestSyncCreatesOnlyIfAsked(t *testing.T) {
	for _, test := range []struct {
		name           string // below a new folder
		create, dryRun bool
		wantErr        error
		wantDatabase   bool
	}{
		{name: "new.kv", wantErr: engine.ErrNoDatabase},
		{name: "new.kv", create: true, wantDatabase: true},
		{name: "new.kv", create: true, dryRun: true},
		{name: ".", create: true, wantErr: engine.ErrNoDatabase},
	} {
		other := filepath.Join(t.TempDir(), test.name)
		s := newSync(t, other)
		s.Create = test.create
		if test.dryRun {
			s.Options.DryRun = func(syncer.Change) error { return nil }
		}
		err := s.WithDatabase(t.Context(), other, openDirectory)
		if !errors.Is(err, test.wantErr) || dbpath.IsDatabase(other) != test.wantDatabase {
			t.Errorf("%+v: WithDatabase = %v, database exists = %v", test, err, dbpath.IsDatabase(other))
		}
	}
}

func TestSyncWarnsOfAMissingPartner(t *testing.T) {
	other := filepath.Join(t.TempDir(), "usb.kv")
	s := newSync(t, other)
	warnings := 0
	s.Create, s.Warn = true, func(string) { warnings++ }
	for want := range 2 {
		if err := s.WithDatabase(t.Context(), other, openDirectory); err != nil || warnings != want {
			t.Errorf("WithDatabase = %v, with %d warnings, want %d", err, warnings, want)
		}
		if err := os.RemoveAll(other); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSyncExplainsTheExitStatusOfSSH(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	if err := os.WriteFile(filepath.Join(bin, "ssh"), []byte("#!/bin/sh\nexit $SSH_STATUS\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	remote, err := ParseSSHTarget("desk:notes.kv")
	if err != nil {
		t.Fatal(err)
	}
	for status, want := range map[string]string{"255": "the ssh connection to desk failed", "127": "kvsh is not in the PATH on desk"} {
		t.Setenv("SSH_STATUS", status)
		if err := newSync(t, "desk:notes.kv").WithSSH(t.Context(), remote); err == nil || exit.Message(err) != want {
			t.Errorf("ssh exits with %s: WithSSH = %v, want %q", status, err, want)
		}
	}
}
