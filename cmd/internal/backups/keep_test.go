package backups

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
)

// keptDays runs the rules over one backup a day at noon, counted back from a
// Sunday, and returns the ages in days of those that stay.
func keptDays(t *testing.T, text string, ages []int) (kept []int) {
	t.Helper()
	rules, err := ParseKeep(text)
	if err != nil {
		t.Fatalf("ParseKeep(%q) = %v", text, err)
	}
	sunday := time.Date(2026, 11, 22, 12, 0, 0, 0, time.Local)
	var moments []time.Time
	for _, age := range ages {
		moments = append(moments, sunday.AddDate(0, 0, -age))
	}
	for i, keep := range rules.kept(moments) {
		if keep {
			kept = append(kept, ages[i])
		}
	}
	return kept
}

func TestKeepRules(t *testing.T) {
	days := func(n int) (ages []int) {
		for i := range n {
			ages = append(ages, i)
		}
		return ages
	}
	for _, c := range []struct {
		rules string
		ages  []int
		want  []int
	}{
		{"3d", days(10), []int{0, 1, 2}},
		{"3", days(10), []int{0, 1, 2}},
		{"2w", days(20), []int{0, 7}},                  // the newest of a week is its Sunday
		{"3m", days(100), []int{0, 22, 53}},            // 22 Nov, 31 Oct, 30 Sep
		{"2y", days(700), []int{0, 326}},               // 22 Nov 2026, 31 Dec 2025
		{"2d,2w,2m", days(60), []int{0, 1, 7, 22}},     // rules add up
		{"7d", []int{0, 100, 200}, []int{0, 100, 200}}, // days without a backup do not count
		{"2y", days(5), []int{0, 4}},                   // the oldest stays while a rule has room
		{"2d,2w", days(5), []int{0, 1, 4}},
		{"1d", []int{5, 6}, []int{5}},
		{"1y", nil, nil},
	} {
		if got := keptDays(t, c.rules, c.ages); !slices.Equal(got, c.want) {
			t.Errorf("%s keeps the backups that are %v days old, want %v", c.rules, got, c.want)
		}
	}
	for _, bad := range []string{"", "d", "0d", "-1d", "7x", "7d,", "7 d", "1.5d", "99999999999d"} {
		if _, err := ParseKeep(bad); err == nil {
			t.Errorf("ParseKeep(%q) = nil, want an error", bad)
		}
	}
}

// Backups in one hour count as one hour, also where the clock is set back for
// the winter and the hour comes twice.
func TestKeepHours(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Skip("SKIP: no time zones on this machine; the hour that comes twice was not shown")
	}
	rules, err := ParseKeep("3h")
	if err != nil {
		t.Fatal(err)
	}
	newest := time.Date(2026, 10, 25, 2, 45, 0, 0, time.UTC).In(zone)
	var moments []time.Time
	for i := range 8 {
		moments = append(moments, newest.Add(-time.Duration(i)*30*time.Minute))
	}
	want := []bool{true, false, true, false, true, false, false, false}
	if got := rules.kept(moments); !slices.Equal(got, want) {
		t.Errorf("3h keeps %v of %v, want %v", got, moments, want)
	}
}

// --keep removes what the rules say of one database, and
// leftovers; and nothing else.
func TestRemoveOldBackups(t *testing.T) {
	dir := t.TempDir()
	now := time.Date(2026, 11, 1, 12, 0, 0, 0, time.Local)
	save := func(name string, days int) {
		db, err := local.Open(filepath.Join(dir, name+".kv"), local.Options{
			Now: func() time.Time { return now },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		for day := range days {
			now = time.Date(2026, 11, 1+day, 12, 0, 0, 0, time.Local)
			err := engine.Set(t.Context(), db, "day", fmt.Append(nil, day))
			if err == nil {
				_, err = db.Snapshot(t.Context(), fmt.Sprintf("%s/b/%s-202611%02dT120000Z.kvs", dir, name, 1+day))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "b"), 0o700); err != nil {
		t.Fatal(err)
	}
	save("mine", 12)
	save("other", 2)
	for name, content := range map[string]string{
		"notes.txt": "mine", "broken.kvs": "not a snapshot", "mine-20.kvs.0a0b0c0d.tmp": "left by a killed backup",
	} {
		if err := os.WriteFile(filepath.Join(dir, "b", name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	rules, err := ParseKeep("3d,2w")
	if err != nil {
		t.Fatal(err)
	}
	db, err := local.Open(filepath.Join(dir, "mine.kv"), local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, _, err := (Job{DB: db, Path: filepath.Join(dir, "mine.kv"), Dir: filepath.Join(dir, "b"), Keep: rules}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(filepath.Join(dir, "b"))
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, e := range entries {
		left = append(left, strings.Replace(strings.Replace(e.Name(), "202611", "", 1), "T120000Z", "", 1))
	}
	// 12 Nov 2026 is a Thursday: so the 10th, 11th and 12th, and the Sunday before.
	want := ".mine.last-run broken.kvs mine-08.kvs mine-10.kvs mine-11.kvs mine-12.kvs notes.txt other-01.kvs other-02.kvs"
	if got := strings.Join(left, " "); got != want {
		t.Errorf("after pruning there is\n%s\nwant\n%s", got, want)
	}
}

// Backups of several databases into one directory wait for each other: cron starts them
// at the same minute.
func TestBackupsWait(t *testing.T) {
	dir := t.TempDir()
	unlock, err := lockBackups(t.Context(), dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := lockBackups(t.Context(), dir, 0); !errors.Is(err, engine.ErrBusy) {
		t.Errorf("a second backup without waiting = %v, want ErrBusy", err)
	}
	go unlock()
	unlock, err = lockBackups(t.Context(), dir, time.Minute)
	if err != nil {
		t.Fatalf("a second backup that waits = %v", err)
	}
	unlock()
}
