package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/scripts/search"
)

// A sorter returns each version once and in order, and writes neither keys nor values in plain text.
func TestEncryptedSorter(t *testing.T) {
	defer func(n int) { runBytes = n }(runBytes)
	runBytes = 100 << 10
	r := search.Rand(t)
	var want []table.Version
	for i := range 1000 {
		v := table.Version{Key: fmt.Appendf(nil, "\x00PLAIN%d", r.IntN(200)), Rev: engine.Rev(i + 1), Stamp: engine.Stamp(r.Uint64()), Deleted: i%7 == 0}
		if !v.Deleted {
			v.Value, v.Expires = bytes.Repeat(v.Key, r.IntN(1<<r.IntN(14))), r.Int64()
			v.Size = len(v.Value)
		}
		want = append(want, v)
	}
	var s sorter
	defer s.close()
	for _, i := range r.Perm(2 * len(want)) {
		if err := s.add(want[i/2]); err != nil {
			t.Fatal(err)
		}
	}
	var got []table.Version
	err := table.Each(t.Context(), s.sorted(), func(v *table.Version) error {
		got = append(got, *v)
		return nil
	})
	table.Sort(want)
	isSame := func(a, b table.Version) bool { return bytes.Equal(appendVersion(nil, &a), appendVersion(nil, &b)) }
	if err != nil || !slices.EqualFunc(got, want, isSame) {
		t.Errorf("sorted() = %d versions, %v, want the %d that were added", len(got), err, len(want))
	}
	stored, err := io.ReadAll(io.NewSectionReader(s.spool.file, 0, 1<<30))
	if hasPlain := bytes.Contains(stored, []byte("PLAIN")); err != nil || len(s.runs) < 2 || hasPlain {
		t.Errorf("the file has %d runs, plain text: %v, %v; want several encrypted runs", len(s.runs), hasPlain, err)
	}
}

// Of a large sync, the log keeps the first new notes, every note that replaces another one, and the user's keys.
func TestChangesOfLargeSync(t *testing.T) {
	const notes = history.SyncFamily + "\x00="
	r := Reader{snapshot: &table.Table{}, withHistory: true}
	defer r.Close()
	err := r.addToChange(2, table.Version{Key: []byte(notes + "replaced"), Rev: 1})
	for _, key := range []string{notes + "first", notes + "new", notes + "replaced", "user\x00k"} {
		err = errors.Join(err, r.addToChange(2, table.Version{Key: []byte(key), Value: make([]byte, maxOptionalBytes), Rev: 2}))
	}
	load := log.Operation{Op: log.OpIngest, Table: table.Ref{ID: 1, Size: 1 << 20, Entries: 4}}
	cursor := changeCursor{Source: r.changes.sorted()}
	cursor.hasMore = cursor.Next()
	var got []string
	for change := range cursor.changesOf(&log.Record{Rev: 2, Count: 1, Body: log.AppendOperation(nil, &load)}) {
		got = append(got, change.New.Key)
	}
	if want := []string{notes + "first", notes + "replaced", "user\x00k"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("changesOf() = %q, %v, want %q", got, err, want)
	}
}

func TestCheckGaps(t *testing.T) {
	for base, isRefused := range map[engine.Rev]bool{0: true, 4: true, 5: false} {
		err := CheckGaps([]engine.Gap{{First: 3, Last: 5}}, base)
		if errors.Is(err, ErrPartialHistory) != isRefused {
			t.Errorf("CheckGaps(3 to 5, %d) = %v, want a refusal: %v", base, err, isRefused)
		}
	}
}
