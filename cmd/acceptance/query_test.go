package acceptance

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

func TestProcessesSetTheirOwnFields(t *testing.T) {
	const processes = 50
	path := filepath.Join(t.TempDir(), "t.kv")
	var wg sync.WaitGroup
	for i := range processes {
		wg.Go(func() {
			err := kvshProcess(t, path, "set", "--wait", "10m", "--parse", "-F", fmt.Sprint("f", i), "k", fmt.Sprint(i)).Run()
			if err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	_, out, _ := invoke(t, "", "-d", path, "get", "k")
	var fields map[string]int
	if err := json.Unmarshal([]byte(out), &fields); err != nil || len(fields) != processes {
		t.Fatalf("get = %s, want %d fields: %v", out, processes, err)
	}
	for name, n := range fields {
		if name != fmt.Sprint("f", n) {
			t.Errorf("%s = %d", name, n)
		}
	}
}

// With --limit, sorting drops entries along the way. The result is still the beginning of the whole order.
func TestSortWithLimitOnManyKeys(t *testing.T) {
	run, words := querySession(t), []string{"mset"}
	for i := range 3000 {
		words = append(words, fmt.Sprint("k", i), fmt.Sprintf(`{"v":%d}`, i*7919%500))
	}
	run(words...)
	all, _, _ := run("list", "--sort", "-v")
	first, _, _ := run("list", "--sort", "-v", "--limit", "20")
	if want := strings.Fields(all)[:20]; !slices.Equal(strings.Fields(first), want) {
		t.Errorf("--limit 20 = %q, want %q", first, want)
	}
}

func TestGroupsOfManyNumbers(t *testing.T) {
	run, words := querySession(t), []string{"mset"}
	for i := range 600 {
		words = append(words, fmt.Sprint("k", i), fmt.Sprintf(`{"user_id":%d,"customer":%d,"amount":%d,"price":%d.5}`, i, i%300, i, i))
	}
	run(words...)
	for by, want := range map[string]struct {
		rows  int
		first string
	}{"user_id": {600, "0\t1"}, "customer": {300, "0\t2"}, "amount": {12, "0–49\t50"}, "price": {12, "0–<50\t50"}} {
		out, _, _ := run("stats", "--by", by)
		if rows := strings.Split(strings.TrimSpace(out), "\n"); len(rows) != want.rows || rows[0] != want.first {
			t.Errorf("stats --by %s has %d rows from %q, want %d from %q", by, len(rows), rows[0], want.rows, want.first)
		}
	}
}

func TestQueriesOnATerminal(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	words := []string{"-d", db, "mset"}
	for i := range 100 {
		words = append(words, fmt.Sprint("k", i), fmt.Sprintf(`{"total":%d,"needs":{"p%d":true}}`, 7000+i, i))
	}
	invoke(t, "", words...)
	out, _ := atTerminal(t, 80, nil, "-d", db, "list", "--sort", "-total", "--limit", "1")
	if got := strings.Fields(out); len(got) != 4 || got[2] != "k99" || got[3] != "7099" {
		t.Errorf("list --sort does not show the field:\n%s", out)
	}
	out, _ = atTerminal(t, 80, nil, "-d", db, "stats")
	if strings.Count(out, "\n") > 22 || !strings.Contains(out, "83 rare fields") || !strings.Contains(out, "total") {
		t.Errorf("stats does not fold the rare fields:\n%s", out)
	}
	if got := candidates(t, shellSession(t, db), "get -F to"); !slices.Equal(got, []string{"total (number)"}) {
		t.Errorf("Tab after get -F offers %q", got)
	}
}

func TestGroupsOfDatesAreShownAsDates(t *testing.T) {
	db := t.TempDir() + "/t.kv"
	succeed(t, db, "mset", "a", "2026-03-01", "b", "2026-07-15")
	if screen := smallScreen(t, "", db, "stats", "--by", "value", "--each"); !strings.Contains(screen, "2026-03-01 ") {
		t.Errorf("stats shows %q, want a date without a time", screen)
	}
}
