package local

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
)

// A meanwhileReader is an empty input that calls a function when it is read.
type meanwhileReader func()

func (do meanwhileReader) Read([]byte) (int, error) {
	do()
	return 0, io.EOF
}

// If another Receive commits a revision first, Receive skips the same transaction, and refuses a
// different one.
func TestReceiveOvertaken(t *testing.T) {
	for hasDiverged, want := range map[bool]error{false: nil, true: ErrNewCopy} {
		dir, clock := fixture.Dir(t), fixture.NewClock()
		from, fork, to := filepath.Join(dir, "from.kv"), filepath.Join(dir, "fork.kv"), filepath.Join(dir, "to.kv")
		o := Options{Now: clock.Now}
		db := openTest(t, from, o)
		fixture.Update(t, db, fixture.SetKey("shared"))
		sendAndCompare(t, db, to, o)

		winner := db
		if hasDiverged {
			if err := os.CopyFS(fork, os.DirFS(from)); err != nil {
				t.Fatal(err)
			}
			winner = openTest(t, fork, o)
			fixture.Update(t, winner, fixture.SetKey("forked"))
		}
		clock.Ms += 1000
		fixture.Update(t, db, fixture.SetKey("second"))

		// Receive looks up the revision of the copy right after it has read the header.
		stream := oneWayStream(t, db)
		overtake := meanwhileReader(func() { sendAndCompare(t, winner, to, o) })
		in := io.MultiReader(bytes.NewReader(stream[:streamHeaderSize]), overtake, bytes.NewReader(stream[streamHeaderSize:]))
		if _, err := Receive(t.Context(), to, in, nil, false, o); !errors.Is(err, want) {
			t.Errorf("diverged %t: Receive = %v, want %v", hasDiverged, err, want)
		}

		replica := openTest(t, to, o)
		if rev, _, err := replica.Newest(t.Context()); rev != 2 || err != nil {
			t.Errorf("diverged %t: Newest = %d, %v, want 2", hasDiverged, rev, err)
		}
		if got, want := records(t, replica, 1, 2), records(t, winner, 1, 2); !slices.Equal(got, want) {
			t.Errorf("diverged %t: the copy has the records %q, want %q", hasDiverged, got, want)
		}
	}
}

// A copy can be continued after it was flushed at a record that forget has emptied. The next record
// is from another day, so it begins a segment, and readers compare it with MANIFEST.
func TestResumeAfterEmptyRecord(t *testing.T) {
	dir, clock := fixture.Dir(t), fixture.NewClock()
	from, to := filepath.Join(dir, "from.kv"), filepath.Join(dir, "to.kv")
	o := Options{Now: clock.Now, Reopen: true, sizes: defaultSizes}
	db := openTest(t, from, o)
	fixture.Update(t, db, fixture.SetKey("kept"))
	fixture.Update(t, db, fixture.SetKey("erased"))
	if err := Forget(t.Context(), from, "", []string{"erased"}, o); err != nil {
		t.Fatal(err)
	}

	// The days of the copy begin at its creation, which is between the two commits.
	clock.Ms += time.Hour.Milliseconds()
	flushing := o
	flushing.sizes.longTail = 1
	if _, err := Receive(t.Context(), to, bytes.NewReader(oneWayStream(t, db)), nil, false, flushing); err != nil {
		t.Fatal(err)
	}

	fixture.Update(t, db, fixture.SetKey("later"))
	if _, err := Receive(t.Context(), to, bytes.NewReader(oneWayStream(t, db)), nil, false, o); err != nil {
		t.Errorf("second Receive: %v", err)
	}
	if _, err := engine.Get(t.Context(), openTest(t, to, o), "later"); err != nil {
		t.Errorf("Get() in the copy: %v", err)
	}
}
