package acceptance

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/search"
)

// list, count, export, the preview, del and a repeated del --limit choose the same keys, or warn.
func TestLawCommandsChooseTheSameKeys(t *testing.T) {
	// One record shows that the condition is meant. It lies near the end of the preview, of a batch,
	// or of the values that del reads between two checks.
	t.Run("conditions", func(t *testing.T) {
		search.Rounds(t, 24, func(t *testing.T, r *rand.Rand) {
			limit := 300 + r.IntN(200)
			total := limit + 1010
			unusual := []int{6, limit, limit + 1000}[r.IntN(3)] + r.IntN(3) - 1
			selection := []string{"-w", []string{"pinned!=true", "pinned is null", "city!=Rome,Italy"}[r.IntN(3)]}
			if r.IntN(2) == 0 {
				selection = append(selection, "--reverse")
				unusual = total - 1 - unusual
			}

			var pairs []string
			for i := range total {
				pairs = append(pairs, fmt.Sprintf("k:%04d", i), `{"city":"Rome"}`)
			}
			pairs[2*unusual+1] = `{"city":"Rome,Italy","pinned":true}`
			checkSameKeys(t, pairs, selection, limit)
		})
	})

	t.Run("globs", func(t *testing.T) {
		search.Rounds(t, 60, func(t *testing.T, r *rand.Rand) {
			words := []string{"k:[1]", "k:[12]", "k:?", "k:*", "k:[1]*", "k:1", "k:2"}
			pairs := []string{"other", "1"}
			for _, word := range words {
				if r.IntN(2) == 0 {
					pairs = append(pairs, word, "1")
				}
			}
			selection := []string{words[r.IntN(len(words))]}
			if r.IntN(2) == 0 {
				selection = append(selection, "-w", "value=1")
			}
			checkSameKeys(t, pairs, selection, 1+r.IntN(2))
		})
	})
}

// checkSameKeys runs each command on a database with the given keys and values. It recognizes the
// keys by their prefix, k:.
func checkSameKeys(t *testing.T, pairs, selection []string, limit int) {
	db := filepath.Join(t.TempDir(), "t.kv")
	keyPattern := regexp.MustCompile(`k:[\d\[\]*?]+`)
	keysIn := func(text string) []string { return keyPattern.FindAllString(text, -1) }
	line := func(command string) []string { return slices.Concat([]string{db}, strings.Fields(command), selection) }
	run := func(command string) (out string, isRefused bool) {
		code, out, errs := invoke(t, "", line(command)...)
		if code == exit.Refused && strings.Contains(errs, " is both a ") {
			return "", true
		}
		if code > 1 || strings.Contains(errs, "no value") {
			t.Errorf("%s %q = %d, %s", command, selection, code, errs)
		}
		return out, false
	}
	fill := func() { succeed(t, append([]string{db, "mset"}, pairs...)...) }
	missing := func() []string {
		left := keysIn(succeed(t, db, "list"))
		return slices.DeleteFunc(keysIn(strings.Join(pairs, " ")), func(key string) bool { return slices.Contains(left, key) })
	}
	compare := func(what string, got, want []string, isRefused bool) {
		if !isRefused && !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("%q: %s: %d keys %.40s, want %d keys %.40s", selection, what, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
		}
	}

	fill()
	out, listRefused := run("list")
	listed := keysIn(out)
	out, exportRefused := run("export")
	compare("export against list", keysIn(out), listed, false)
	count, countRefused := run("count")
	if listRefused != exportRefused || listRefused != countRefused {
		t.Errorf("%q: list, export and count do not all refuse it", selection)
	}
	if !countRefused && count != fmt.Sprintln(len(listed)) {
		t.Errorf("count %q = %q, want %d", selection, count, len(listed))
	}

	screen := smallScreen(t, "", line("del --dry-run")...)
	_, delRefused := run("del -y")
	deleted := missing()
	compare("del against list", deleted, listed, listRefused || delRefused)

	shown := keysIn(strings.Join(regexp.MustCompile(`(?m)^- .*`).FindAllString(screen, -1), "\n"))
	isKept := func(key string) bool { return !slices.Contains(deleted, key) }
	hidden := len(deleted) - len(shown)
	countsRest := hidden == 0 || strings.Contains(strings.ReplaceAll(screen, ",", ""), fmt.Sprintf("and %d more", hidden))
	if !delRefused && (!countsRest || slices.ContainsFunc(shown, isKept)) {
		t.Errorf("del %q deletes %d keys, but its preview is\n%s", selection, len(deleted), screen)
	}

	fill()
	batchRefused := false
	for range pairs {
		out, isRefused := run(fmt.Sprint("del -y --limit ", limit))
		batchRefused = batchRefused || isRefused
		if out == "0\n" || out == "" {
			break
		}
	}
	// Where list and del differ, one of them has refused, and the batches may agree with either.
	if batched := missing(); !slices.Equal(batched, deleted) {
		compare("batches against list", batched, listed, batchRefused || listRefused)
	}
}

func TestDelAsksDespiteALateField(t *testing.T) {
	for flags, want := range map[string]string{"": "14 more", "--limit 10": "4 more"} {
		db, _ := numberedDB(t, 20)
		succeed(t, db, "set", "late", `{"pinned":true}`)
		screen := smallScreen(t, "y\n", append([]string{db, "del", "-w", "(pinned!=true or pinned is null)"}, strings.Fields(flags)...)...)
		if !strings.Contains(screen, "… and "+want) || strings.Contains(screen, "no value has") {
			t.Errorf("del %s shows %q, want %q and no refusal", flags, screen, want)
		}
	}
}

func TestListWithLimitDeniesNoLateField(t *testing.T) {
	db, _ := numberedDB(t, 2500)
	succeed(t, db, "set", "late", `{"pinned":true}`)
	for field, want := range map[string]bool{"pinned": false, "archived": true} {
		_, _, said := invoke(t, "", db, "list", "--limit", "2", "-w", field+"!=true")
		if strings.Contains(said, "no value has") != want {
			t.Errorf("list with the field %s says %q, want the field denied: %t", field, said, want)
		}
	}
}
