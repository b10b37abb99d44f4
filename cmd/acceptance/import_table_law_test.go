package acceptance

import (
	"context"
	"encoding/csv"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/scripts/search"
)

// randomTypedRecords returns records with fields of all JSON types, and a copy in which some fields
// have other values of the same type. A few values are no objects.
func randomTypedRecords(r *rand.Rand) (before, after pairsByKey) {
	before, after = pairsByKey{}, pairsByKey{}
	for i := range 1 + r.IntN(5) {
		key := fmt.Sprint("r:", i)
		if r.IntN(8) == 0 {
			plain := []string{"7", "1.50", "true", "[1]", `"text"`, "text"}
			before[key], after[key] = plain[r.IntN(len(plain))], plain[r.IntN(len(plain)-2)]
			if before[key] == `"text"` {
				after[key] = `"other"`
			}
			continue
		}

		var members, edited []string
		isTaken := map[string]bool{`""`: true}
		for range 1 + r.IntN(5) {
			name, kind := tableText(r), r.IntN(tableKinds)
			if isTaken[name] {
				continue
			}
			isTaken[name] = true
			value := tableValue(r, kind)
			members = append(members, name+": "+value)
			if r.IntN(4) == 0 {
				value = tableValue(r, kind)
			}
			edited = append(edited, name+": "+value)
		}
		before[key], after[key] = "{"+strings.Join(members, ",")+"}", "{"+strings.Join(edited, ",")+"}"
	}
	return before, after
}

// withBasesOf returns the sheet edited, with the last cell of each row taken from exported.
func withBasesOf(t *testing.T, exported, edited string) string {
	basesIn := func(sheet string) (bases []string) {
		for line := range strings.Lines(sheet) {
			last := strings.TrimSpace(line[strings.LastIndexByte(line, ',')+1:])
			if _, ok := format.ParseSheetBase([]byte(last)); ok {
				bases = append(bases, last)
			}
		}
		return bases
	}
	original, own := basesIn(exported), basesIn(edited)
	if len(original) != len(own) || len(own) == 0 {
		t.Fatalf("the sheets %q and %q have %d and %d bases", exported, edited, len(original), len(own))
	}
	for i := range own {
		edited = strings.Replace(edited, own[i], original[i], 1)
	}
	return edited
}

// revAndExpiries returns the newest revision, and the expiry times of all keys as text.
func (l *lawSession) revAndExpiries() (rev engine.Rev, expiries string) {
	err := l.s.DB.View(l.t.Context(), func(tx engine.Tx) error {
		rev = tx.Rev()
		for e, err := range tx.Scan(engine.Range{}) {
			if err != nil {
				return err
			}
			expiries += fmt.Sprintln(e.Key, e.Expires)
		}
		return nil
	})
	if err != nil {
		l.t.Fatal(err)
	}
	return rev, expiries
}

// A table that is exported and imported again changes only its edited cells, and no TTL. That holds
// for each format, and for a file, a pipe and batches.
func TestLawTableChangesOnlyItsEdits(t *testing.T) {
	search.Rounds(t, 150, func(t *testing.T, r *rand.Rand) {
		before, after := randomTypedRecords(r)
		f := []string{"csv", "tsv", "sheet"}[r.IntN(3)]
		path := []string{"file", "pipe", "file --batch 2", "pipe --batch 1"}[r.IntN(4)]

		l := sessionWithPairs(t, before)
		for _, key := range slices.Sorted(maps.Keys(before)) {
			if r.IntN(2) == 0 {
				l.run("expire", key, fmt.Sprint(1+r.IntN(9), "d"))
			}
		}
		wantRev, wantExpiries := l.revAndExpiries()

		exported := l.run("export", "--key", "row", "--format", f)
		edited := sessionWithPairs(t, after).run("export", "--key", "row", "--format", f)
		if f == "sheet" {
			edited = withBasesOf(t, exported, edited)
		}

		load := func(table string) {
			source, batch, _ := strings.Cut(path, " ")
			flags := "--key row --format " + f + " " + batch
			var err error
			if source == "file" {
				_, err = l.importText("table", table, flags)
			} else {
				l.s.In = strings.NewReader(table)
				_, err = l.try(strings.Fields("import " + flags)...)
			}
			if err != nil {
				t.Fatalf("import of %s %q from a %s into %q = %v", f, table, path, before, err)
			}
		}

		load(exported)
		if rev, _ := l.revAndExpiries(); rev != wantRev {
			t.Fatalf("import of the unedited %s %q from a %s has written\n got %q\nwant %q", f, exported, path, l.pairs(), before)
		}
		load(edited)
		_, expiries := l.revAndExpiries()
		if got := l.pairs(); !maps.Equal(got, after) || expiries != wantExpiries {
			t.Fatalf("import of %s %q from a %s into %q\n got %q, %q\nwant %q, %q", f, edited, path, before, got, expiries, after, wantExpiries)
		}
	})
}

// A sheetEditor is a person who edits a copy of a sheet, and merges it from time to time. Every
// text that they type is new, and begins with their name.
type sheetEditor struct {
	name   string
	copied grid
	typed  int

	// touched has the cells that they have ever edited, and unmerged those since their latest merge.
	touched, unmerged map[[2]string]bool
}

var roundFields = []string{"a", "b"}

func (e *sheetEditor) set(key, field, text string) {
	if e.copied[key] == nil {
		e.copied[key] = map[string]string{}
	}
	setCell(e.copied[key], field, text)
	e.touched[[2]string{key, field}], e.unmerged[[2]string{key, field}] = true, true
}

func (e *sheetEditor) typeInto(key, field string) {
	e.typed++
	e.set(key, field, fmt.Sprint(e.name, e.typed))
}

// save returns the copy as a file. bases has the last cell of each exported row.
func (e *sheetEditor) save(bases map[string]string) string {
	text := "'id,a,b," + format.SheetBaseColumn + "\n"
	for _, key := range slices.Sorted(maps.Keys(e.copied)) {
		text += strings.Join([]string{key, e.copied[key]["a"], e.copied[key]["b"], bases[key]}, ",") + "\n"
	}
	return text
}

// Two people merge copies of one sheet in several rounds, while the database changes too. A merge
// stores just what that person has edited since their last one, or it writes nothing. It fails only
// for a cell that this person has edited, and that had been written since the export.
func TestLawSheetRounds(t *testing.T) {
	search.Rounds(t, 200, func(t *testing.T, r *rand.Rand) {
		newBase := func() grid {
			return grid{"ann": {"a": "x"}, "bob": {"a": "x"}, "k0": {"a": "x", "b": "y"}, "k1": {"a": "x"}, "k2": {"b": "y"}}
		}
		base := newBase()
		l := sessionWithPairs(t, base.pairs())
		exported, err := csv.NewReader(strings.NewReader(l.run("export", "--key", "id", "--format", "sheet"))).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		bases := map[string]string{}
		for _, row := range exported {
			bases[strings.TrimPrefix(row[0], "'")] = row[len(row)-1]
		}

		// Each person keeps one edit, in a row of their own. Without any, a copy equals the export.
		var people []*sheetEditor
		for _, name := range []string{"ann", "bob"} {
			e := &sheetEditor{name: name, copied: newBase(), touched: map[[2]string]bool{}, unmerged: map[[2]string]bool{}}
			e.typeInto(name, "a")
			people = append(people, e)
		}

		written := map[[2]string]bool{}
		for step := range 12 {
			key, field := fmt.Sprint("k", r.IntN(4)), roundFields[r.IntN(2)]
			e := people[r.IntN(2)]
			switch r.IntN(8) {
			case 0:
				l.run("del", "--ignore-missing", key)
				written[[2]string{key, "a"}], written[[2]string{key, "b"}] = true, true
				continue
			case 1:
				if _, exists := l.pairs()[key]; exists {
					l.run("set", "-F", field, key, []string{fmt.Sprint("db", step), base[key][field]}[r.IntN(2)])
					written[[2]string{key, field}] = true
				}
				continue
			case 2, 3:
				if base[key] != nil {
					e.set(key, field, base[key][field])
				}
			default:
				e.typeInto(key, field)
			}
			checkRound(t, l, e, e.save(bases), base, written)
		}
	})
}

// checkRound merges the file of an editor, and checks the outcome. It resolves any conflict in
// favor of the sheet. written has the cells that anyone has written since the export.
func checkRound(t *testing.T, l *lawSession, e *sheetEditor, file string, base grid, written map[[2]string]bool) {
	pairs := l.pairs()
	before := gridOf(t, pairs)
	_, err := l.importText("back.csv", file, "-q --key id --on-conflict merge")
	hasConflicts := err != nil
	if hasConflicts {
		isContested := func(cell [2]string) bool {
			return written[cell] && (before[cell[0]] == nil || before[cell[0]][cell[1]] != e.copied[cell[0]][cell[1]])
		}
		if exit.Status(err) != exit.Refused || !maps.Equal(l.pairs(), pairs) || !slices.ContainsFunc(slices.Collect(maps.Keys(e.touched)), isContested) {
			t.Fatalf("merge of %q into %q = %v, printed %q, and left %q", file, before, err, &l.errs, l.pairs())
		}
		if _, err := l.importText("back.csv", file, "-q --key id --prefer sheet"); err != nil {
			t.Fatal(err)
		}
	}

	after := gridOf(t, l.pairs())
	for key, row := range e.copied {
		for _, field := range roundFields {
			cell, was, is := [2]string{key, field}, before[key][field], after[key][field]
			isEdit := row[field] != base[key][field]
			isRevived := hasConflicts && before[key] == nil

			var isRight bool
			switch {
			case e.unmerged[cell] && isEdit:
				isRight = is == row[field]
			case e.unmerged[cell] && strings.HasPrefix(was, e.name):
				isRight = is == row[field] // They have changed their own edit back.
			case hasConflicts && e.touched[cell], isRevived:
				isRight = is == was || is == row[field]
			default:
				isRight = is == was
			}
			if !isRight {
				t.Fatalf("merge of %q into %q (conflicts: %v) leaves %q in %s", file, before, hasConflicts, is, cell)
			}
			written[cell] = written[cell] || is != was
		}
	}
	clear(e.unmerged)
}

// A storeWithLateWriter calls write just before each load.
type storeWithLateWriter struct {
	rivalStore
	write func()
}

func (s *storeWithLateWriter) LoadWith(ctx context.Context, writes dbconn.Writes, o engine.LoadOptions) (engine.LoadResult, error) {
	s.write()
	return s.Store.LoadWith(ctx, writes, o)
}

// The first import of a file is no upsert. If another process adds one of its keys meanwhile, it
// starts over.
func TestFirstImportKeepsTheFieldsOfANewcomer(t *testing.T) {
	l := sessionWithPairs(t, pairsByKey{"other": "1"})
	store := l.s.DB.Reader().(dbconn.Store)
	addKey := func() {
		if err := store.Update(t.Context(), func(tx engine.Tx) error { return tx.Set("p:k", []byte(`{"theirs":1}`)) }); err != nil {
			t.Error(err)
		}
	}
	useStore(t, l.s, &storeWithLateWriter{rivalStore{Store: store, rival: func(engine.Tx) error { return nil }}, addKey})

	_, err := l.importText("t.csv", "id,ours\nk,x\n", "--key id --add-prefix p:")
	if got, want := l.pairs()["p:k"], `{"theirs":1,"ours":"x"}`; err != nil || got != want {
		t.Errorf("import = %v, and left %s, want %s", err, got, want)
	}
}
