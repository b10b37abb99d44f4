package shell

import (
	"bytes"
	"context"
	"io"
	"strconv"
	"strings"
	"testing"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
)

// promptSession returns a session at the prompt, on an empty store in memory, and its stderr.
func promptSession(t *testing.T) (*session.Session, *bytes.Buffer) {
	errs := new(bytes.Buffer)
	noVariables := func(string) (string, bool) { return "", false }
	s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: io.Discard, Err: errs, LookupEnv: noVariables})
	s.Settings.DB, s.Origin = dbpath.Memory, session.FromShell
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, errs
}

// A fixedHost always opens the same store.
type fixedHost struct {
	session.Host
	store dbconn.Store
}

func (h fixedHost) Open(dbconn.OpenKey, dbconn.Access) (dbconn.Store, error) { return h.store, nil }

func useStore(s *session.Session, store dbconn.Store) {
	s.DB = dbconn.New(fixedHost{session.Host{Session: s}, store}, &s.Settings.Options)
}

// A slowStore is a store in which counting always runs out of time, after 255 keys.
type slowStore struct{ dbconn.Store }

func (s slowStore) View(ctx context.Context, fn func(engine.Tx) error) error {
	return s.Store.View(ctx, func(tx engine.Tx) error { return fn(slowTx{tx}) })
}

type slowTx struct{ engine.Tx }

func (t slowTx) WithContext(context.Context) engine.Tx { return t }

func (slowTx) Count(engine.Range) (int64, error) { return 255, context.DeadlineExceeded }

func TestGreetingHasNoPartialCount(t *testing.T) {
	s, errs := promptSession(t)
	store, err := s.DB.OpenDirect(dbconn.ToWrite)
	if err != nil {
		t.Fatal(err)
	}
	useStore(s, slowStore{store})
	Greet(t.Context(), s)
	if got := errs.String(); strings.Contains(got, "255") || !strings.Contains(got, `"count"`) {
		t.Errorf("the greeting is %q, want a pointer to count and no number", got)
	}
}

// An untimedStore is a store in which counting never runs out of time.
type untimedStore struct{ dbconn.Store }

func (s untimedStore) View(ctx context.Context, fn func(engine.Tx) error) error {
	return s.Store.View(ctx, func(tx engine.Tx) error { return fn(untimedTx{tx}) })
}

type untimedTx struct{ engine.Tx }

func (t untimedTx) WithContext(context.Context) engine.Tx { return t }

func TestGreetingStopsCounting(t *testing.T) {
	s, errs := promptSession(t)
	store, err := s.DB.OpenDirect(dbconn.ToWrite)
	if err != nil {
		t.Fatal(err)
	}
	keys := func(yield func(engine.Write, error) bool) {
		for i := 0; i < 100_002 && yield(engine.Write{Key: strconv.Itoa(i)}, nil); i++ {
		}
	}
	if _, err := store.Load(t.Context(), keys, engine.Replace); err != nil {
		t.Fatal(err)
	}
	useStore(s, untimedStore{store})
	Greet(t.Context(), s)
	if got, want := errs.String(), "more than 100,000 keys"; !strings.Contains(got, want) {
		t.Errorf("the greeting is %q, want %q", got, want)
	}
}

func TestGreetingNamesFamilies(t *testing.T) {
	s, errs := promptSession(t)
	store, err := s.DB.OpenDirect(dbconn.ToWrite)
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Update(t.Context(), func(tx engine.Tx) error { return tx.In("invoices").Set("1", nil) }); err != nil {
		t.Fatal(err)
	}
	useStore(s, untimedStore{store})
	Greet(t.Context(), s)
	if got, want := errs.String(), "column families: invoices;"; !strings.Contains(got, want) {
		t.Errorf("the greeting is %q, want %q", got, want)
	}
}
