package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
)

// A counterServer has one key, "a", which every commit has written. It records the reads of its
// log.
type counterServer struct {
	Backend
	first, newest engine.Rev
	rangeErr      error // of reading more than one revision
	reads         []string
}

func counterAt(rev engine.Rev) engine.Entry {
	return engine.Entry{Key: "\x00a", Rev: rev, Deleted: rev == 0}
}

func (s *counterServer) Head(context.Context) (Head, error) {
	return Head{First: s.first, Newest: s.newest}, nil
}

func (s *counterServer) Newest(context.Context, []string) ([]engine.Entry, error) {
	return []engine.Entry{counterAt(s.newest)}, nil
}

func (s *counterServer) Log(_ context.Context, from, to engine.Rev, _ bool) (records []Record, err error) {
	s.reads = append(s.reads, fmt.Sprintf("%d-%d", from, to))
	if to > from && s.rangeErr != nil {
		return nil, s.rangeErr
	}
	for rev := from; rev <= to; rev++ {
		change := Change{Old: counterAt(rev - 1), New: counterAt(rev)}
		records = append(records, Record{Rev: rev, Changes: []Change{change}})
	}
	return records, nil
}

func (s *counterServer) checkReads(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(s.reads, " "); got != want {
		t.Errorf("the reads of the log are %q, want %q", got, want)
	}
}

// Log goes backward in pages that double in length, and stays within its bounds and the log.
func TestLogPages(t *testing.T) {
	for _, c := range []struct {
		first, newest, from, to engine.Rev
		wantCommits             int
		wantReads               string
	}{
		{0, 0, 0, 0, 0, ""},
		{1, 10, 0, 0, 10, "10-10 8-9 4-7 1-3"},
		{6, 10, 2, 99, 5, "10-10 8-9 6-7"},
		{1, 10, 4, 5, 2, "5-5 4-4"},
		{1, 10, 5, 4, 0, ""},
		{1, 330, 0, 0, 330, "330-330 328-329 324-327 316-323 300-315 268-299 204-267 104-203 4-103 1-3"},
	} {
		server := &counterServer{first: c.first, newest: c.newest}
		var revs []engine.Rev
		for commit, err := range New(server, Options{}).Log(t.Context(), c.from, c.to) {
			if err != nil {
				t.Fatal(err)
			}
			revs = append(revs, commit.Rev)
		}
		slices.Reverse(revs)
		if len(revs) != c.wantCommits || !slices.IsSorted(revs) {
			t.Errorf("Log(%d, %d) yields the reverse of %v, want %d commits", c.from, c.to, revs, c.wantCommits)
		}
		server.checkReads(t, c.wantReads)
	}
}

// Versions reads growing windows of the log, and single commits if a window fails.
func TestWindowsOfTheLog(t *testing.T) {
	for rangeErr, wantReads := range map[error]string{
		nil:               "7-7 3-6 2-2",
		ErrLongAnswer:     "7-7 3-6 6-6 2-5 5-5 2-4 4-4 2-3 3-3 2-2",
		engine.ErrDamaged: "7-7 3-6 6-6 5-5 4-4 3-3 2-2",
		ErrAway:           "7-7 3-6",
	} {
		server := &counterServer{first: 1, newest: 7, rangeErr: rangeErr}
		versions := 0
		for _, err := range New(server, Options{}).Versions(t.Context(), "", "a") {
			if err != nil && !errors.Is(err, ErrAway) {
				t.Error(err)
			}
			versions++
		}
		if rangeErr != ErrAway && versions != 7 {
			t.Errorf("after %v, Versions() yields %d versions, want 7", rangeErr, versions)
		}
		server.checkReads(t, wantReads)
	}
}

// ReadCommits fetches revisions that are close to each other in one call.
func TestReadCommitsInRanges(t *testing.T) {
	server := &counterServer{first: 3, newest: 50}
	commits, err := New(server, Options{}).ReadCommits(t.Context(), []engine.Rev{26, 5, 2, 15, 5, 51, 27, 50})
	var revs []engine.Rev
	for _, c := range commits {
		revs = append(revs, c.Rev)
	}
	if want := []engine.Rev{5, 15, 26, 27, 50}; err != nil || !slices.Equal(revs, want) {
		t.Errorf("ReadCommits() = %v, %v, want %v", revs, err, want)
	}
	server.checkReads(t, "5-15 26-27 50-50")
}

// A database without commits has no state at any time.
func TestNoStateWithoutCommits(t *testing.T) {
	if rev, err := New(new(counterServer), Options{}).RevAt(t.Context(), time.Now().Add(-time.Hour)); err == nil {
		t.Errorf("RevAt() = %d, want an error", rev)
	}
}
