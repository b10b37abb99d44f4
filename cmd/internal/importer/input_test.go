package importer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/format/files"
)

// newInput returns an input that reads text. The format is JSON Lines unless the options name a
// file. The import is not the first one.
func newInput(t *testing.T, text string, o Options) *Input {
	t.Helper()
	if o.Name == "" {
		o.Name = "in.jsonl"
	}
	o.HasKey = func(string, engine.Range) bool { return true }
	records, err := files.NewImporter(strings.NewReader(text), o.ImportOptions)
	if err != nil {
		t.Fatal(err)
	}
	return NewInput(records, o, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
}

// record returns a line of an export.
func record(family, key, value string) string {
	return fmt.Sprintf(`{"cf":%q,"key":%q,"value":%q}`+"\n", family, key, value)
}

// newStore returns a database in memory that has imported text, if there is any.
func newStore(t *testing.T, text string) *local.DB {
	t.Helper()
	db := local.Memory(local.Options{})
	t.Cleanup(func() { db.Close() })
	if text == "" {
		return db
	}
	if _, err := db.Load(t.Context(), newInput(t, text, Options{}).Writes(), engine.Replace); err != nil {
		t.Fatal(err)
	}
	return db
}

// contents returns the keys of the default column family and of the family f, as FAMILY/KEY=VALUE.
func contents(t *testing.T, db engine.Store) (pairs []string) {
	t.Helper()
	err := db.View(t.Context(), func(tx engine.Tx) error {
		for _, family := range []string{"", "f"} {
			for e, err := range tx.In(family).Scan(engine.Range{}) {
				if err != nil {
					return err
				}
				pairs = append(pairs, fmt.Sprintf("%s/%s=%s", family, e.Key, e.Value))
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return pairs
}

func TestInput(t *testing.T) {
	a1, a2, fb := record("", "a", "1"), record("", "a", "2"), record("f", "b", "3")
	const replaced = "1 record replaced by later ones with the same key"
	tests := []struct {
		name, text    string
		o             Options
		want, notices []string
	}{
		{"families", a1 + fb, Options{}, []string{"/a=1", "f/b=3"}, nil},
		{"prefix", a1, Options{AddPrefix: "p:"}, []string{"/p:a=1"}, nil},
		{
			"merged families", a1 + fb,
			Options{Family: "f"},
			[]string{"f/a=1", "f/b=3"},
			[]string{"the input has several column families, and --cf put all of its records in \"f\""},
		},
		{"identical repeat", a1 + a1, Options{}, []string{"/a=1"}, []string{replaced}},
		{"different repeat", a1 + a2, Options{}, []string{"/a=2"}, []string{"alert: " + replaced}},
		{"expected repeat", a1 + a2, Options{ExpectsRepeats: true}, []string{"/a=2"}, []string{replaced}},
		{
			"expired", a1 + `{"key":"x","value":"1","expires":"2001-01-01T00:00:00Z"}`,
			Options{},
			[]string{"/a=1"},
			[]string{"alert: 1 record expired before 2030-01-01 00:00:00, the time on this machine"},
		},
	}
	for _, tt := range tests {
		db, in := newStore(t, ""), newInput(t, tt.text, tt.o)
		result, err := db.Load(t.Context(), in.Writes(), engine.Replace)
		if got := contents(t, db); err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%s: the keys = %q, %v, want %q", tt.name, got, err, tt.want)
		}
		var got []string
		for _, n := range in.Notices(result) {
			if n.Level == notice.LevelAlert {
				n.Text = "alert: " + n.Text
			}
			got = append(got, n.Text)
		}
		if !slices.Equal(got, tt.notices) {
			t.Errorf("%s: Notices() = %q, want %q", tt.name, got, tt.notices)
		}
	}
}

func TestInputRefusesDifferentRepeats(t *testing.T) {
	in := newInput(t, record("", "a", "1")+record("", "a", "1")+record("", "a", "2"), Options{OnConflict: engine.Fail})
	_, err := newStore(t, "").Load(t.Context(), in.Writes(), engine.Fail)
	if exit.Status(err) != exit.Refused || !strings.Contains(err.Error(), "record 3 repeats") {
		t.Errorf("Load() = %v, want a refusal of record 3", err)
	}
}
