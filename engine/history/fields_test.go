package history_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/format/change"
)

const recordKey = "record"

// A sharedRecord is one key that several authors write, in a database whose clock stands still. The tests refer to the rules in
// the section "Undo" of docs/design.md.
type sharedRecord struct {
	t      *testing.T
	path   string
	now    time.Time
	stores map[string]*local.DB // by author
}

func newSharedRecord(t *testing.T) *sharedRecord {
	return &sharedRecord{
		t:      t,
		path:   filepath.Join(t.TempDir(), "a.kv"),
		now:    time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC),
		stores: make(map[string]*local.DB),
	}
}

func (r *sharedRecord) as(author string) *local.DB {
	r.t.Helper()
	if r.stores[author] == nil {
		db, err := local.Open(r.path, local.Options{Author: author, Now: func() time.Time { return r.now }})
		if err != nil {
			r.t.Fatal(err)
		}
		r.t.Cleanup(func() { db.Close() })
		r.stores[author] = db
	}
	return r.stores[author]
}

func (r *sharedRecord) write(author string, w engine.Write) {
	r.t.Helper()
	w.Key = recordKey
	if err := r.as(author).Update(r.t.Context(), w.Apply); err != nil {
		r.t.Fatal(err)
	}
}

func (r *sharedRecord) set(author, value string) {
	r.t.Helper()
	r.write(author, engine.Write{Value: []byte(value)})
}

// undo runs an undo as runner, and checks the value that it leaves.
func (r *sharedRecord) undo(runner string, o history.UndoOptions, want string) history.UndoResult {
	r.t.Helper()
	o.Format = change.JSON{}
	report, err := history.Undo(r.t.Context(), r.as(runner), o)
	if err != nil {
		r.t.Fatal(err)
	}
	got, err := engine.Get(r.t.Context(), r.as(runner), recordKey)
	if err != nil || string(got) != want {
		r.t.Fatalf("after Undo(Author: %q), Get = %s, %v, want %s", o.Author, got, err, want)
	}
	return report
}

// merge undoes an author by field. wantKept has the paths that the report must name, such as ".port", or "." for the whole value.
func (r *sharedRecord) merge(author, want string, wantKept ...string) history.UndoResult {
	r.t.Helper()
	report := r.undo("lead", history.UndoOptions{Author: author, Merge: true}, want)
	var kept []string
	for _, key := range report.Kept {
		for _, path := range report.KeptFields[key] {
			kept = append(kept, "."+strings.Join(path, "."))
		}
	}
	if !slices.Equal(kept, wantKept) {
		r.t.Fatalf("after Undo(Author: %q), KeptFields = %q, want %q", author, kept, wantKept)
	}
	return report
}

// Rules 1 to 3: the bot's tls is on top and comes off. Its port is beneath Ann's, and is named.
func TestMergeRevertsOnlyTopWrites(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", `{"port":80,"tls":true}`)
	r.set("bot", `{"port":90,"tls":false}`)
	r.set("ann", `{"port":81,"tls":false}`)
	report := r.undo("lead", history.UndoOptions{Author: "bot"}, `{"port":81,"tls":false}`)
	if !report.MergeMayHelp {
		t.Error("without Merge, MergeMayHelp = false, want true")
	}
	r.merge("bot", `{"port":81,"tls":true}`, ".port")
}

// Rule 4: the first merge looks through the agent's undo. The second must not return to the object that the agent deleted,
// because that holds the bot's write.
func TestMergeLooksThroughUndoneDeletion(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", `{"tls":true}`)
	r.set("bot", `{"tls":false}`)
	r.write("agent", engine.Write{Delete: true})
	r.undo("agent", history.UndoOptions{}, `{"tls":false}`)
	r.merge("bot", `{"tls":true}`)
	r.merge("agent", `{"tls":true}`)
}

// Rules 5 and 6: the bot's task stays because Ann has changed it. So does the renewal, or the first TTL would delete her note.
func TestMergeKeepsChangedObjectAndLongerTTL(t *testing.T) {
	r := newSharedRecord(t)
	const withNote = `{"job":1,"note":2}`
	inMinute, inHour := r.now.Add(time.Minute), r.now.Add(time.Hour)
	r.write("bot", engine.Write{Value: []byte(`{"job":1}`), Expires: inMinute})
	r.write("ann", engine.Write{Value: []byte(withNote), Expires: inMinute})
	r.write("bot", engine.Write{Value: []byte(withNote), Expires: inHour})
	report := r.merge("bot", withNote, ".")
	if got := report.KeptTTL[report.Kept[0]]; !got.Equal(inHour) {
		t.Errorf("KeptTTL = %v, want %v", got, inHour)
	}
	err := r.as("lead").View(t.Context(), func(tx engine.Tx) error {
		e, err := tx.Get(recordKey)
		if !e.Expires.Equal(inHour) {
			t.Errorf("Expires = %v, want %v", e.Expires, inHour)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// This is the example at the top of fields.go.
func TestMergeRestoresOldestEqualVersion(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", `{"port":80,"tls":true}`)
	r.set("ann", `{"port":81,"tls":true}`)
	r.set("bot", `{"port":90,"tls":true}`)
	r.set("bot", `{"port":81,"tls":true}`)
	r.set("bot", `{"port":95,"tls":true}`)
	r.set("eve", `{"port":95,"tls":false}`)
	r.merge("bot", `{"port":81,"tls":false}`)
	r.merge("ann", `{"port":80,"tls":false}`)
}

// A merge of a range repairs an object whose earlier TTL has run out, whether the mistake or a later
// write has renewed it.
func TestRangeMergeRepairsRenewedObject(t *testing.T) {
	for _, renewer := range []string{"bot", "ann"} {
		t.Run(renewer, func(t *testing.T) {
			r := newSharedRecord(t)
			short, long := r.now.Add(time.Minute), r.now.Add(24*time.Hour)
			r.write("lead", engine.Write{Value: []byte(`{"plan":"pro"}`), Expires: short})
			if renewer == "ann" {
				r.write("bot", engine.Write{Value: []byte(`{"plan":"free"}`), Expires: short})
			}
			r.write(renewer, engine.Write{Value: []byte(`{"plan":"free"}`), Expires: long})

			r.now = r.now.Add(time.Hour)
			r.undo("lead", history.UndoOptions{Rev: 2, Merge: true}, `{"plan":"pro"}`)
		})
	}
}

// A merge of the newest revision can pair an old value with the renewed TTL. The next merge must
// still see through it.
func TestRangeMergesInTurnKeepRenewedObject(t *testing.T) {
	r := newSharedRecord(t)
	short, long := r.now.Add(time.Minute), r.now.Add(24*time.Hour)
	r.write("lead", engine.Write{Value: []byte(`{"a":1,"b":1}`), Expires: short})
	r.write("ann", engine.Write{Value: []byte(`{"a":2,"b":1}`), Expires: short})
	r.write("bot", engine.Write{Value: []byte(`{"a":2,"b":2}`), Expires: long})

	r.now = r.now.Add(time.Hour)
	r.undo("lead", history.UndoOptions{Rev: 3, Merge: true}, `{"a":2,"b":1}`)
	r.undo("lead", history.UndoOptions{Rev: 2, Merge: true}, `{"a":1,"b":1}`)
}

// A note is stored data, so its format must not change by accident.
func TestNoteOfRangeMerge(t *testing.T) {
	r := newSharedRecord(t)
	for _, value := range []string{`{"a":1}`, `{"a":2}`, `{"a":3}`, `{"a":3,"b":1}`} {
		r.set("lead", value)
	}
	r.undo("lead", history.UndoOptions{Rev: 2, Through: 3, Merge: true}, `{"a":1,"b":1}`)

	var note string
	err := r.as("lead").View(t.Context(), func(tx engine.Tx) error {
		e, err := history.LastVersion(tx, ".undo", "last")
		note = string(e.Value)
		return err
	})
	if want := "3 3 false 1 4 range merge"; note != want || err != nil {
		t.Errorf("the note = %q, %v, want %q", note, err, want)
	}
}

// Rule 6 keeps a longer TTL only for an object that was renewed in time. Any other value that has
// expired stays expired.
func TestMergeRevivesOnlyRenewedObject(t *testing.T) {
	for name, c := range map[string]struct {
		value          string
		rewrittenAfter time.Duration
		want           error
	}{
		"renewed object": {`{"a":1}`, time.Second, nil},
		"lapsed object":  {`{"a":1}`, time.Hour, engine.ErrNotFound},
		"renewed text":   {"text", time.Second, engine.ErrNotFound},
	} {
		r := newSharedRecord(t)
		r.write("lead", engine.Write{Value: []byte(c.value), Expires: r.now.Add(time.Minute)})
		r.now = r.now.Add(c.rewrittenAfter)
		r.set("bot", `{"a":2}`)
		r.now = r.now.Add(time.Hour)

		o := history.UndoOptions{Author: "bot", Merge: true, Format: change.JSON{}}
		if _, err := history.Undo(t.Context(), r.as("lead"), o); err != nil {
			t.Fatal(err)
		}
		if got, err := engine.Get(t.Context(), r.as("lead"), recordKey); !errors.Is(err, c.want) {
			t.Errorf("%s: Get = %s, %v, want the error %v", name, got, err, c.want)
		}
	}
}

// A countingFormat counts how often values are parsed.
type countingFormat struct {
	change.JSON
	parsed int
}

func (f *countingFormat) Fields(value []byte) map[string][]byte {
	f.parsed++
	return f.JSON.Fields(value)
}

// Each undo of a deletion and a creation makes a merge look at the earlier history of all nested
// objects. That work must not multiply with each level.
func TestMergeOfRecreatedObjectIsNotExponential(t *testing.T) {
	const depth, undos = 8, 10
	nested := func(object string) string {
		return strings.Repeat(`{"a":`, depth) + object + strings.Repeat("}", depth)
	}
	r := newSharedRecord(t)
	r.set("lead", nested(`{"x":1,"y":1}`))
	r.set("bot", nested(`{"x":2,"y":1}`))
	for range undos {
		r.write("lead", engine.Write{Delete: true})
		r.set("lead", nested(`{"x":5,"y":5}`))
		r.undo("lead", history.UndoOptions{Last: 2}, nested(`{"x":2,"y":1}`))
	}
	r.set("lead", nested(`{"x":2,"y":2}`))

	format := &countingFormat{}
	o := history.UndoOptions{Author: "bot", Merge: true, Format: format, DryRun: true}
	if _, err := history.Undo(t.Context(), r.as("lead"), o); err != nil {
		t.Fatal(err)
	}
	if limit := 10 * depth * depth * undos * undos; format.parsed > limit {
		t.Errorf("the merge parsed %d values, want at most %d", format.parsed, limit)
	}
	r.merge("bot", nested(`{"x":1,"y":2}`))
}

// A cancelingFormat cancels a context when it writes a field, and counts these writes.
type cancelingFormat struct {
	change.JSON
	cancel context.CancelFunc
	puts   int
}

func (f *cancelingFormat) Put(object []byte, name string, value []byte) ([]byte, error) {
	f.puts++
	f.cancel()
	return f.JSON.Put(object, name, value)
}

func TestCanceledMergeStopsWithinObject(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", `{"a":1,"b":1,"c":1}`)
	r.set("bot", `{"a":2,"b":2,"c":1}`)
	r.set("lead", `{"a":2,"b":2,"c":2}`)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	format := &cancelingFormat{cancel: cancel}
	_, err := history.Undo(ctx, r.as("lead"), history.UndoOptions{Author: "bot", Merge: true, Format: format})
	if !errors.Is(err, context.Canceled) || format.puts != 1 {
		t.Errorf("Undo = %v after %d fields, want %v after 1", err, format.puts, context.Canceled)
	}
	r.merge("bot", `{"a":1,"b":1,"c":2}`)
}
