package acceptance

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/local"
)

// Where --at warns that the clock was set back, or refuses for that reason, a range refuses.
func TestUndoRefusesAmbiguousTime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.kv")
	start := time.Now().Add(-24 * time.Hour).Truncate(time.Second)
	now := start
	db, err := local.Open(path, local.Options{Now: func() time.Time { return now }})
	if err != nil {
		t.Fatal(err)
	}
	for i, minute := range []time.Duration{0, 10, 20, 50, 30, 40, 60, 70} {
		now = start.Add(minute * time.Minute)
		if err := engine.Set(t.Context(), db, fmt.Sprint("k", i), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	warned, certain := 0, 0
	for minute := 5 * time.Minute; minute < 70*time.Minute; minute += 10 * time.Minute {
		at := start.Add(minute).Format(time.RFC3339)
		code, _, said := invoke(t, "", path, "undo", "--dry-run", "--at", at)
		isAmbiguous := strings.Contains(said, "clock")
		if isAmbiguous && code == 0 {
			warned++
		} else if !isAmbiguous {
			certain++
		}
		for _, span := range []string{at + "..", "1.." + at} {
			if code, _, said := invoke(t, "", path, "undo", "--dry-run", "--rev", span); (code != 0) != isAmbiguous {
				t.Errorf("undo --rev %s exits with %d and says %q; ambiguous = %t", span, code, said, isAmbiguous)
			}
		}
	}
	if warned == 0 || certain == 0 {
		t.Errorf("--at warned of %d times and was sure of %d, want some of each", warned, certain)
	}
}

// On a screen of 80 columns, a line of log --oneline loses names before it loses a count.
func TestOnelineDropsNamesBeforeCounts(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	long := strings.Repeat("x", 60)
	var users []string
	for i := range 200 {
		users = append(users, fmt.Sprint("user:", 100+i))
	}
	for _, c := range []struct{ message, script, want string }{
		{"", "mset " + strings.Join(users, " 1 ") + " 1", "set user:100 user:101 user:102 and 197 more"},
		{"nightly", "del -y --prefix user:; set a 1", "del user:100 user:101 and 198 more, set a (nightly)"},
		{long, "set user:1 1", "set user:1 (" + long[:39] + "…"},
		{"", "set " + long + " 1", "set " + long[:47] + "…"},
		{"", "del " + long + " user:1; set b 1", "del user:1 and 1 more, set b"},
		{"why", "mset " + long + " 1 y 1", "set 2 keys (why)"},
	} {
		jo := map[string]string{"KVSH_AUTHOR": "jo", "NO_COLOR": "1"}
		commit := "commit"
		if c.message != "" {
			commit += " -M " + c.message
		}
		atTerminal(t, 80, jo, db, "-c", "begin; "+c.script+"; "+commit)
		line, _ := atTerminal(t, 80, jo, db, "log", "--oneline", "-n", "1")
		if _, got, _ := strings.Cut(line, "  jo  "); got != c.want+"\n" {
			t.Errorf("log --oneline after %.40q = %q, want %q", c.script, got, c.want)
		}
	}
}

// A terminal gets the first keys that a merge has kept, and a command that lists all of them.
func TestMergeShortensKeptKeysOnTerminal(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	for _, value := range []string{`{"a":1,"b":1}`, `{"a":2,"b":2}`, `{"a":3,"b":2}`} {
		args := []string{db, "mset"}
		for i := range 50 {
			args = append(args, fmt.Sprint("user:", 100+i), value)
		}
		succeed(t, args...)
	}

	var screen strings.Builder
	cmd.Run(t.Context(), []string{db, "undo", "--merge", "--rev", "2"}, terminal.Streams{
		In: strings.NewReader(""), Out: io.Discard, Err: &screen, LookupEnv: variables(nil), ErrTerminal: true,
	})
	said := screen.String()
	if strings.Contains(said, "user:149") || !strings.Contains(said, "undo --merge --rev 2 --dry-run") {
		t.Errorf("the merge says %q, want a short list and a preview", said)
	}
	_, _, said = invoke(t, "", db, "undo", "--merge", "--rev", "2", "--dry-run")
	if got := strings.Count(said, "(field a)"); got != 50 {
		t.Errorf("the preview names %d fields, want 50: %s", got, said)
	}
}

// A plain undo passes over versions that have expired. If the object was renewed, it offers the merge.
func TestUndoOfRenewedObjectOffersMerge(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.kv")
	yesterday := time.Now().Add(-24 * time.Hour)
	db, err := local.Open(path, local.Options{Now: func() time.Time { return yesterday }})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, w := range []engine.Write{
		{Key: "u", Value: []byte(`{"plan":"pro"}`), Expires: yesterday.Add(time.Hour)},
		{Key: "u", Value: []byte(`{"plan":"free"}`), Expires: yesterday.Add(time.Hour)},
		{Key: "u", Value: []byte(`{"plan":"free"}`)},
	} {
		if err := db.Update(t.Context(), w.Apply); err != nil {
			t.Fatal(err)
		}
	}

	if code, _, said := invoke(t, "", path, "undo", "--rev", "2"); code != 1 || !strings.Contains(said, "undo --merge --rev 2") {
		t.Errorf("undo --rev 2 exits with %d and says %q, want 1 and the merge", code, said)
	}
}

// A range between two times from the log either has all transactions with those times, or names
// the revisions that do.
func TestUndoBetweenPrintedTimes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.kv")
	start := time.Now().UTC().Add(-24 * time.Hour).Truncate(time.Hour)
	now := start
	db, err := local.Open(path, local.Options{Now: func() time.Time { return now }})
	if err != nil {
		t.Fatal(err)
	}
	for i, ms := range []time.Duration{0, 10_200, 10_700, 12_100, 12_900, 20_000, 60_300, 90_000} {
		now = start.Add(ms * time.Millisecond)
		if err := engine.Set(t.Context(), db, fmt.Sprint("k", i+1), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		flags    string // @ stands for the date and the hour.
		reverted int
		advice   string // a part of the refusal
	}{
		{"--rev @00:10Z..@00:12Z", 0, "--rev 2..5 "},
		{"--rev @00:10Z..@00:10Z", 0, "--rev 2..3 "},
		{"--rev 3..@00:12Z", 0, "--rev 3..5 "},
		{"--rev @00:10.200Z..@00:12.100Z", 0, "--rev 2..4 "},
		{"--rev @00:20Z..", 0, "--rev 6..8 "},
		{"--rev @00:10Z..@00:13Z", 4, ""},
		{"--rev @00:10Z..@00:12Z --key k2", 1, ""},
		{"--rev @00:10Z..@01Z", 5, ""},
	} {
		flags := strings.ReplaceAll(c.flags, "@", start.Format("2006-01-02T15:"))
		_, out, said := invoke(t, "undo -q --dry-run "+flags, path)
		isAdviceRight := strings.Contains(said, c.advice) && (said == "") == (c.advice == "")
		if got := strings.Count(out, "\n"); got != c.reverted || !isAdviceRight {
			t.Errorf("undo %s reverts %d keys and says %q, want %d and %q", flags, got, said, c.reverted, c.advice)
		}
	}
}
