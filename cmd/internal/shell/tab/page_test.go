package tab

import (
	"fmt"
	"iter"
	"reflect"
	"testing"
	"time"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/local"
)

// A scanCounter is a transaction that can only scan, and counts how often it does.
type scanCounter struct {
	engine.Tx // nil
	source    engine.Tx
	scans     int
}

func (c *scanCounter) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	c.scans++
	return c.source.Scan(r)
}

// A page gives the same menu as skipping from level to level, with one scan for the keys and one for the values.
func TestKeyPage(t *testing.T) {
	store := local.Memory(local.Options{})
	defer store.Close()
	err := store.Update(t.Context(), func(tx engine.Tx) error {
		keys := []string{"host:db:1", "host:db:2", "host:mail:1", "host:web"}
		for i := range maxPageKeys {
			keys = append(keys, fmt.Sprint("n:", i))
		}
		for _, key := range keys {
			if err := tx.Set(key, []byte(key)); err != nil {
				return err
			}
		}
		deadline := time.Now().Add(time.Hour)
		if readKeyPage(tx, "", false) != nil {
			t.Errorf("readKeyPage accepts %d keys", len(keys))
		}
		for _, prefix := range []string{"h", "host:", "n", "n:", "n:99", "none"} {
			want, _ := levels(tx, prefix, deadline)
			describeKeys(tx, want.Candidates, true, deadline)
			if sampled := readKeyPage(tx, prefix, true); !reflect.DeepEqual(sampled.entries, readKeyPage(tx, prefix, false).entries) {
				t.Errorf("readKeyPage(%q) finds other keys if it reads a sample first", prefix)
			}
			server := &scanCounter{source: tx}
			got, err := readKeyPage(server, prefix, false).complete(server, true)
			if err != nil || !reflect.DeepEqual(got, want) || server.scans > 2 {
				t.Errorf("complete(%q) = %v, %v after %d scans, want %v after at most 2", prefix, got, err, server.scans, want)
			}
		}
		if err := tx.Set("n:0", make([]byte, maxPageValues+1)); err != nil {
			return err
		}
		if readKeyPage(tx, "n:", true) != nil {
			t.Error("readKeyPage downloads large values")
		}
		if readKeyPage(tx, "n:", false) == nil {
			t.Error("readKeyPage gives up on large values that the server does not send")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTabTimeLimit(t *testing.T) {
	const server = "redis://127.0.0.1/app"
	for _, c := range []struct {
		db   string
		env  map[string]string
		want time.Duration
	}{
		{"t.kv", map[string]string{"KVSH_DB": server}, tabPatience},
		{"", map[string]string{"KVSH_DB": server}, serverTabPatience},
		{server, nil, serverTabPatience},
		{server, map[string]string{"KVSH_TAB_TIME": "2s"}, 2 * time.Second},
	} {
		s := terminal.Streams{LookupEnv: func(name string) (string, bool) { return c.env[name], true }}
		if got := tabTimeLimit(&s, c.db); got != c.want {
			t.Errorf("tabTimeLimit(%q) with %v = %v, want %v", c.db, c.env, got, c.want)
		}
	}
}
