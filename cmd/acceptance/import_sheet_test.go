package acceptance

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/format"
	"kvsh/scripts/search"
)

// A grid holds the cells that are not empty, by key and field.
type grid map[string]map[string]string

var (
	gridFields = []string{"city", "n", "'90s", "unit price", "=x"}
	gridTexts  = []string{"", "a", "b", "007", "1.50", "=1+1", "'a", "x;y", "x,y", `"q"`, "two\nlines", " pad ", "Zürich", "TRUE"}
)

func randomRecord(r *rand.Rand) map[string]string {
	record := map[string]string{}
	for _, name := range gridFields {
		setCell(record, name, gridTexts[r.IntN(len(gridTexts))])
	}
	return record
}

func setCell(record map[string]string, name, text string) {
	record[name] = text
	if text == "" {
		delete(record, name)
	}
}

// edited returns a copy of g in which a few cells have changed, and a few records are new or gone.
func (g grid) edited(r *rand.Rand) grid {
	next := grid{}
	for _, key := range slices.Sorted(maps.Keys(g)) {
		if r.IntN(8) == 0 {
			continue
		}
		next[key] = maps.Clone(g[key])
		for range r.IntN(3) {
			setCell(next[key], gridFields[r.IntN(len(gridFields))], gridTexts[r.IntN(len(gridTexts))])
		}
	}
	for range r.IntN(2) {
		next[fmt.Sprint("new:", r.IntN(3))] = randomRecord(r)
	}
	return next
}

func (g grid) pairs() pairsByKey {
	pairs := pairsByKey{}
	for key, record := range g {
		value, _ := json.Marshal(record)
		pairs[key] = string(value)
	}
	return pairs
}

func gridOf(t *testing.T, pairs pairsByKey) grid {
	g := grid{}
	for key, value := range pairs {
		record := map[string]string{}
		if err := json.Unmarshal([]byte(value), &record); err != nil {
			t.Fatalf("%s is %s: %v", key, value, err)
		}
		maps.DeleteFunc(record, func(_, text string) bool { return text == "" })
		g[key] = record
	}
	return g
}

// mergeGrids is a three-way merge by cell. It returns the result if the side prefer wins, and the
// line that kvsh must print for each conflict.
func mergeGrids(base, sheet, stored grid, prefer string) (merged grid, conflicts []string) {
	merged = grid{}
	for key, record := range stored {
		merged[key] = maps.Clone(record)
	}

	for key, row := range sheet {
		_, wasExported := base[key]
		_, exists := stored[key]
		if !wasExported && !exists {
			merged[key] = row
			continue
		}

		for _, name := range gridFields {
			was, inSheet, is := base[key][name], row[name], stored[key][name]
			switch {
			case inSheet == was, exists && inSheet == is:
			case exists && is == was:
				setCell(merged[key], name, inSheet)
			case exists:
				conflicts = append(conflicts, fmt.Sprintf("conflict: %q, field %q: %q in the sheet, %q in the database", key, name, inSheet, is))
				if prefer == "sheet" {
					setCell(merged[key], name, inSheet)
				}
			default:
				conflicts = append(conflicts, fmt.Sprintf("conflict: %q, field %q: %q in the sheet, deleted in the database", key, name, inSheet))
				if prefer == "sheet" {
					merged[key] = row
				}
			}
		}
	}
	slices.Sort(conflicts)
	return merged, conflicts
}

// saveSheet returns an exported sheet with the cells of g, as a spreadsheet might save it: with its
// rows and columns in any order, and with commas, semicolons or tabs.
func saveSheet(t *testing.T, r *rand.Rand, exported string, g grid) string {
	table, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(exported, "\ufeff"))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	bases := map[string]string{}
	for _, row := range table[1:] {
		bases[strings.TrimPrefix(row[0], "'")] = row[len(row)-1]
	}

	// A mark before every cell is the safe way to type text.
	rows := [][]string{{"'id", format.SheetBaseColumn}}
	for _, name := range gridFields {
		rows[0] = append(rows[0], "'"+name)
	}
	keys := slices.Sorted(maps.Keys(g))
	for _, i := range r.Perm(len(keys)) {
		row := []string{keys[i], bases[keys[i]]}
		for _, name := range gridFields {
			row = append(row, "'"+g[keys[i]][name])
		}
		rows = append(rows, row)
	}

	var saved strings.Builder
	w := csv.NewWriter(&saved)
	w.Comma = rune(",;\t"[r.IntN(3)])
	order := r.Perm(len(rows[0]))
	for _, row := range rows {
		var shuffled []string
		for _, i := range order {
			shuffled = append(shuffled, row[i])
		}
		if err := w.Write(shuffled); err != nil {
			t.Fatal(err)
		}
	}
	w.Flush()
	return saved.String()
}

// After random edits on both sides, a merge gives the result of a three-way merge by cell, or lists
// exactly the conflicts and writes nothing. With --prefer, that side wins them.
func TestLawSheetComesBack(t *testing.T) {
	search.Rounds(t, 300, func(t *testing.T, r *rand.Rand) {
		base := grid{}
		for i := range 1 + r.IntN(6) {
			base[fmt.Sprint("o:", i)] = randomRecord(r)
		}
		sheet, stored := base.edited(r), base.edited(r)

		l := sessionWithPairs(t, base.pairs())
		saved := saveSheet(t, r, l.run("export", "--key", "id", "--format", "sheet"), sheet)
		l.run("del", "-y", "--regex", ".")
		if err := setPairs(t, l.s, stored.pairs()); err != nil {
			t.Fatal(err)
		}

		prefer := []string{"sheet", "database"}[r.IntN(2)]
		want, wantConflicts := mergeGrids(base, sheet, stored, prefer)
		_, err := l.importText("back.csv", saved, "-q --key id --on-conflict merge")
		conflicts := slices.Sorted(strings.Lines(l.errs.String()))
		if strings.Join(conflicts, "") != strings.Join(append(wantConflicts, ""), "\n") {
			t.Fatalf("merge of %q into %q printed %q, want %q", saved, stored, conflicts, wantConflicts)
		}

		if len(conflicts) > 0 {
			if exit.Status(err) != exit.Refused || !maps.Equal(l.pairs(), stored.pairs()) {
				t.Fatalf("merge of %q with conflicts = %v, and left %q, want a refusal and %q", saved, err, l.pairs(), stored)
			}
			_, err = l.importText("back.csv", saved, "-q --key id --on-conflict merge --prefer "+prefer)
		}
		if got := gridOf(t, l.pairs()); err != nil || !maps.EqualFunc(got, want, maps.Equal) {
			t.Fatalf("merge of %q into %q, preferring the %s = %v\n got %q\nwant %q", saved, stored, prefer, err, got, want)
		}
	})
}

// A row that nobody has edited changes nothing, whatever it holds and whatever became of its record.
func TestLawUneditedSheetChangesNothing(t *testing.T) {
	search.Rounds(t, 100, func(t *testing.T, r *rand.Rand) {
		randomValue := func() string {
			if r.IntN(4) == 0 {
				return []string{"7", "", `"text"`, "[1]", "\xff\x00", "a\r\nb"}[r.IntN(6)]
			}
			return fmt.Sprintf(`{"a":%s,"b":%s}`, tableValue(r, r.IntN(tableKinds)), tableValue(r, r.IntN(tableKinds)))
		}
		l := sessionWithPairs(t, pairsByKey{"x:1": randomValue(), "x:2": randomValue(), "y:3": randomValue()})
		key := []string{"id", "kind,n"}[r.IntN(2)]
		fields := [][]string{nil, {"--fields", "b,a.a,a.0"}, {"--fields", "value,*"}}[r.IntN(3)]
		sheet := l.run(slices.Concat([]string{"export", "--key", key, "--format", "sheet"}, fields)...)

		l.run("del", "x:2")
		if err := setPairs(t, l.s, pairsByKey{"x:1": randomValue()}); err != nil {
			t.Fatal(err)
		}
		want := l.pairs()
		_, err := l.importText("back.csv", sheet, "--on-conflict merge --key "+key)
		if got := l.pairs(); err != nil || !maps.Equal(got, want) {
			t.Fatalf("merge of %q = %v, and printed %q\n got %q\nwant %q", sheet, err, &l.errs, got, want)
		}
	})
}
