package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
)

// watching sends what a Watch of db yields, as lines "rev key", and then its error.
func watching(t *testing.T, db *DB, after engine.Rev) (context.CancelFunc, <-chan string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	lines, done := make(chan string), make(chan struct{})
	go func() {
		defer close(done)
		defer close(lines)
		for c, err := range db.Watch(ctx, after) {
			line := fmt.Sprint(err)
			if err == nil {
				line = fmt.Sprint(c.Rev)
				for e, err := range c.Writes {
					line += fmt.Sprint(" ", e.Key)
					if err != nil {
						line += err.Error()
					}
				}
			}
			select {
			case lines <- line:
			case <-t.Context().Done():
				return
			}
		}
	}()
	t.Cleanup(func() { cancel(); <-done })
	return cancel, lines
}

func wantLine(t *testing.T, lines <-chan string, want string) {
	t.Helper()
	if got, ok := <-lines; !ok || !strings.Contains(got, want) {
		t.Fatalf("Watch yields %q, %v, want %q", got, ok, want)
	}
}

// A watch sees the commits of other DBs, including the one that creates the database, on every file
// system. It ends with its context.
func TestWatchSeesOtherHandles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	cancel, lines := watching(t, openTest(t, dir, Options{}), 0)
	other := openTest(t, dir, Options{})
	for rev := 1; rev <= 20; rev++ {
		key := fmt.Sprint("k", rev)
		fixture.Update(t, other, fixture.SetKey(key))
		wantLine(t, lines, fmt.Sprint(rev, " ", key))
		if rev%7 == 0 {
			if err := other.Compact(t.Context(), CompactOptions{}); err != nil {
				t.Fatal(err)
			}
		}
	}
	cancel()
	wantLine(t, lines, context.Canceled.Error())
}

// If the database is removed or replaced, a watch ends with an error.
func TestWatchEndsWithItsDatabase(t *testing.T) {
	for what, put := range map[string]func(t *testing.T, dir string){
		"removed": func(*testing.T, string) {},
		"replaced": func(t *testing.T, dir string) {
			db := openTest(t, dir, Options{})
			for _, key := range []string{"x", "y", "z"} {
				fixture.Update(t, db, fixture.SetKey(key))
			}
		},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "t.kv")
			fixture.Update(t, openTest(t, dir, Options{}), fixture.SetKey("a"))
			_, lines := watching(t, openTest(t, dir, Options{MustExist: true}), 0)
			wantLine(t, lines, "1 a")
			if err := os.Rename(dir, dir+".old"); err != nil {
				t.Fatal(err)
			}
			put(t, dir)
			wantLine(t, lines, engine.ErrReplaced.Error())
		})
	}
}

// Watch of a snapshot returns ErrUnsupported, because nothing can be committed there.
func TestWatchRefusesSnapshot(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	db := openTest(t, dir, Options{})
	fixture.Update(t, db, fixture.SetKey("a"))
	if _, err := db.Snapshot(t.Context(), dir+"s"); err != nil {
		t.Fatal(err)
	}
	for _, after := range []engine.Rev{0, 9, engine.Newest} {
		var first error
		for _, err := range openTest(t, dir+"s", Options{MustExist: true}).Watch(t.Context(), after) {
			first = err
			break
		}
		if !errors.Is(first, engine.ErrUnsupported) {
			t.Errorf("Watch(%d) of a snapshot = %v, want %v", after, first, engine.ErrUnsupported)
		}
	}
}

// A Commit yields its own writes, even in another goroutine and after the Watch has gone on or ended.
func TestKeptCommitHasItsOwnWrites(t *testing.T) {
	const commits = 200
	db := openScript(t, filepath.Join(t.TempDir(), "t.kv"), 0, false)
	valueOf := func(rev engine.Rev) string { return strings.Repeat(fmt.Sprint(rev), 1000) }
	for rev := engine.Rev(1); rev <= commits; rev++ {
		fixture.Update(t, db, func(_ context.Context, tx engine.Tx) error { return tx.Set(fmt.Sprint(rev), []byte(valueOf(rev))) })
	}
	check := func(c engine.Commit) {
		count := 0
		for w, err := range c.Writes {
			count++
			if err != nil || w.Key != fmt.Sprint(c.Rev) || string(w.Value) != valueOf(c.Rev) {
				t.Errorf("revision %d yields %s=%.10q, %v, want its own write", c.Rev, w.Key, w.Value, err)
			}
		}
		if count != 1 {
			t.Errorf("revision %d yields %d writes, want 1", c.Rev, count)
		}
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	for c, err := range db.Watch(t.Context(), 0) {
		switch {
		case err != nil:
			t.Fatal(err)
		case c.Rev == commits:
			return
		case c.Rev%2 == 0:
			workers.Go(func() { check(c) })
		default:
			defer check(c)
		}
	}
}
