package tab

import (
	"fmt"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
)

func TestContainsFold(t *testing.T) {
	for _, c := range []struct {
		key, text string
		want      bool
	}{
		{"strings.CutPrefix", "cutpre", true},
		{"strings.CutPrefix", "FIX", true},
		{"strings.CutPrefix", "fixx", false},
		{"a{b", "[", false}, // which differ only in the bit for case
		{"GRÖSSE", "rös", true},
		{"tr:İtalya", "İtalya", true},
		{"tr:İzmir", "izmir", true},
		{"tr:İzmir", "izmit", false},
		{"Diyarbakır", "BAKIR", true},
		{"el:Κύπρος", "ΚΎΠΡΟΣ", true},
		{"a\xffb", "\xffb", true},
		{"a\xfeb", "\xffb", false},
	} {
		if got := containsFold(c.text)([]byte(c.key)); got != c.want {
			t.Errorf("containsFold(%q)(%q) = %v, want %v", c.text, c.key, got, c.want)
		}
	}
}

// A search that was cut short by the deadline or the limit says so.
func TestKeysContainingAdmitsGaps(t *testing.T) {
	store := local.Memory(local.Options{})
	defer store.Close()
	err := store.Update(t.Context(), func(tx engine.Tx) error {
		for i := range 2 * completionLimit {
			if err := tx.Set(fmt.Sprint("key", i), nil); err != nil {
				return err
			}
		}
		for _, c := range []struct {
			text       string
			patience   time.Duration
			incomplete bool
		}{{"y399", time.Hour, false}, {"y399", -time.Hour, true}, {"EY", time.Hour, true}} {
			found := keysContaining(t.Context(), tx, c.text, time.Now().Add(c.patience))
			if found.Incomplete != c.incomplete {
				t.Errorf("search for %q within %v: Incomplete = %v, want %v", c.text, c.patience, found.Incomplete, c.incomplete)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
