package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote/transfer"
)

// A pickyServer is an empty database that finds the changes of one revision too large.
type pickyServer struct {
	Backend
	tooLarge engine.Rev
	log      []string
	head     Head
}

func (s *pickyServer) Head(context.Context) (Head, error) { return s.head, nil }

func (s *pickyServer) Install(_ context.Context, step *Step) error {
	var added []string
	for _, r := range step.Records {
		switch {
		case r.ID == baseAfterRestoreID:
			added = append(added, fmt.Sprint("state ", r.Rev))
		case r.Rev == s.tooLarge:
			return engine.ErrTooLarge
		default:
			added = append(added, fmt.Sprint(r.Rev))
		}
	}

	if step.Clears {
		s.log = nil
	}
	s.log = append(s.log, added...)
	s.head = step.Head
	return nil
}

// imageWriting returns an image whose log has one commit for each internal key.
func imageWriting(ikeys ...string) *transfer.Image {
	return &transfer.Image{
		Rev:    engine.Rev(len(ikeys)),
		Newest: func(func(engine.Entry) error) error { return nil },
		Log: func(put func(engine.Commit, iter.Seq[transfer.Change]) error) error {
			for i, ikey := range ikeys {
				rev := engine.Rev(i + 1)
				changes := []transfer.Change{{Old: engine.Entry{Key: ikey}, New: engine.Entry{Key: ikey, Rev: rev}}}
				if err := put(engine.Commit{Rev: rev}, slices.Values(changes)); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// A restore can do without the changes up to the first commit with user data. If a later commit is
// too large, it removes the database again.
func TestRestoreOfLargeCommit(t *testing.T) {
	for _, test := range []struct {
		tooLarge  engine.Rev
		wantLog   []string
		wantFirst engine.Rev
		wantErr   error
	}{
		{wantLog: []string{"1", "2", "3"}, wantFirst: 1},
		{tooLarge: 1, wantLog: []string{"state 2", "3"}, wantFirst: 2},
		{tooLarge: 2, wantLog: []string{"state 2", "3"}, wantFirst: 2},
		{tooLarge: 3, wantErr: transfer.ErrPartialHistory},
	} {
		server := &pickyServer{tooLarge: test.tooLarge}
		image := imageWriting(history.SyncFamily+"\x00!", "\x00a", "\x00b")
		err := New(server, Options{}).Restore(t.Context(), image)
		if !errors.Is(err, test.wantErr) {
			t.Errorf("%+v: Restore() = %v", test, err)
		}
		if !slices.Equal(server.log, test.wantLog) || server.head.First != test.wantFirst {
			t.Errorf("%+v: the log is %q and begins at %d", test, server.log, server.head.First)
		}
	}
}
