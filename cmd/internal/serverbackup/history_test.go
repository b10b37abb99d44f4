package serverbackup

import (
	"context"
	"errors"
	"io"
	"iter"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/remote"
	"kvsh/engine/remote/transfer"
)

// A fakeStore is a server without keys, whose only commit is revision 1 with the stamp 100.
type fakeStore struct {
	remote.Backups
	outline  transfer.Outline
	erasures []engine.Erasure // what Erasures returns, even if outline lacks them
	logErr   error            // what EachCommit returns
	keysErr  error            // what Entries yields
	logReads int
}

func (f *fakeStore) Outline(context.Context) (transfer.Outline, error)  { return f.outline, nil }
func (f *fakeStore) Erasures(context.Context) ([]engine.Erasure, error) { return f.erasures, nil }

func (f *fakeStore) Newest(context.Context) (engine.Rev, engine.Stamp, error) { return 1, 100, nil }

// View reads nothing, so the server looks as if it had never been synced.
func (f *fakeStore) View(context.Context, func(engine.Tx) error) error { return nil }

func (f *fakeStore) Commit(context.Context, engine.Rev) (engine.Commit, error) {
	return engine.Commit{Rev: 1, Stamp: 100}, nil
}

func (f *fakeStore) EachCommit(context.Context, engine.Rev, engine.Rev, func(engine.Commit, []transfer.Change) error) error {
	f.logReads++
	return f.logErr
}

func (f *fakeStore) Entries(context.Context, engine.Rev) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		if f.keysErr != nil {
			yield(engine.Entry{}, f.keysErr)
		}
	}
}

// If the log begins after the restored state, it must not pass for the complete history.
func TestHistoryOfRecreatedServer(t *testing.T) {
	for _, test := range []struct {
		base, wantFrom engine.Rev
		restored       engine.Stamp
	}{
		{wantFrom: 1},
		{restored: 100, wantFrom: 1},
		{restored: 99, wantFrom: 2},
		{base: 5, restored: 99, wantFrom: 6},
	} {
		var man manifest.Manifest
		man.SetProvenance(manifest.Location{}, manifest.Restore{Stamp: test.restored})
		store := &fakeStore{outline: transfer.Outline{Base: test.base}}
		server := Server{Backups: store, WithHistory: true, settings: man.Settings}
		if got, err := server.HistorySummary(t.Context(), 9); err != nil || got.From != test.wantFrom {
			t.Errorf("%+v: HistorySummary() = %v, %v", test, got, err)
		}
	}
}

// A snapshot starts again after a trim, but only if it has written nothing yet.
func TestServerChangesDuringSnapshot(t *testing.T) {
	for name, test := range map[string]struct {
		store        fakeStore
		want         error
		wantLogReads int
	}{
		"trim during the log":  {fakeStore{logErr: engine.ErrHistoryGone}, engine.ErrHistoryGone, 10},
		"trim during the keys": {fakeStore{keysErr: engine.ErrHistoryGone}, engine.ErrHistoryGone, 1},
		"revision is trimmed":  {fakeStore{outline: transfer.Outline{Base: 2}}, engine.ErrHistoryGone, 0},
		"other error":          {fakeStore{logErr: engine.ErrBusy}, engine.ErrBusy, 1},
		"forget":               {fakeStore{erasures: []engine.Erasure{{First: 1}}}, engine.ErrUnavailable, 1},
	} {
		server := Server{Backups: &test.store, WithHistory: true}
		discard := func(backup.Info) (io.Writer, error) { return io.Discard, nil }
		_, err := server.SaveSnapshot(t.Context(), engine.Newest, local.SnapshotOptions{Begin: discard})
		if !errors.Is(err, test.want) || test.store.logReads != test.wantLogReads {
			t.Errorf("%s: %v after %d reads of the log, want %v after %d", name, err, test.store.logReads, test.want, test.wantLogReads)
		}
	}
}
