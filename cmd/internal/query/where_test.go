package query

import (
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
)

// strictCount returns what del would delete, or its refusal.
func strictCount(t *testing.T, where string, limit int, values ...string) (int64, error) {
	t.Helper()
	var sel Selector
	if err := (whereFlag{&sel}).Set(where); err != nil {
		t.Fatal(err)
	}
	return sel.StrictFilter(t.Context(), valuesTx{values: values}).Count(engine.Range{Limit: limit})
}

func TestObjectsAreNotEmptyValues(t *testing.T) {
	const refused = -1
	for _, c := range []struct {
		where string
		limit int
		last  string // follows the other values
		want  int64
	}{
		{"value=''", 0, "x", refused},
		{"value is null", 0, "x", refused},
		{"value like ''", 0, "x", refused},
		{"value in (done,'')", 0, "x", refused},
		{"value in (a,b,c,d,e,f,g,'')", 0, "x", refused},
		{"(value='' or name=Rex)", 0, "x", refused},
		{"value=''", 0, `[{"value":1}]`, refused},
		{"value=''", 0, `{"a":{"value":1}}`, refused},
		{"value=''", 2, "x", refused},
		{"value=''", 1, "x", 1},
		{"value=''", 2, `{"value":1}`, 2},
		{"value=''", 0, "\ufeff" + `{"value":null}`, 4},
		{"value=null", 0, "x", 1},
		{"value!=done", 0, "x", 4},
		{"value!=*{*", 0, "x", 5},
		{"(value=x or value!=*{*)", 0, "x", refused},
		{"(value=x or value!=*{* or value=null)", 0, "x", 5},
		{"value in ('',*name*)", 0, "x", 3},
		{"(value='' or name=*)", 0, "x", 3},
		{"(value='' and name is null)", 0, "x", 1},
	} {
		got, err := strictCount(t, c.where, c.limit, "done", "", `{"name":"Rex"}`, `{"name":"Tom"}`, c.last)
		if err != nil {
			got = refused
		}
		if got != c.want {
			t.Errorf("%s with limit %d, ending in %s = %d, %v, want %d", c.where, c.limit, c.last, got, err, c.want)
		}
	}
}

func TestObjectTakenForEmptyFailsAnyCommand(t *testing.T) {
	values := slices.Concat([]string{"plain"}, slices.Repeat([]string{`{"name":"Tom"}`}, 1500), []string{`{"name":"Rex"}`})
	for _, cores := range []int{1, 4} {
		said := transcript(t, "value='' and name=Rex", values, cores, 30*entryWeight)
		if !strings.Contains(said, "failure: JSON objects") || !strings.Contains(said, "refusal: JSON objects") {
			t.Errorf("on %d cores, want a failure and a refusal\n%s", cores, said)
		}
	}
}

func TestNotesAboutObjects(t *testing.T) {
	const rex = `{"name":"Rex"}`
	for _, c := range []struct {
		where   string
		objects int
		last    []string
		want    bool
	}{
		{"value=*Rex*", 999, []string{rex}, true},
		{"value=*Rex*", 1000, []string{rex}, false},
		{"value=*Rex*", 999, []string{rex, "Rex"}, false},
		{"value=''", 1500, []string{`{"value":1}`}, false},
	} {
		values := slices.Concat([]string{"plain"}, slices.Repeat([]string{`{"name":"Tom"}`}, c.objects), c.last)
		for _, cores := range []int{1, 4} {
			said := transcript(t, c.where, values, cores, 30*entryWeight)
			if strings.Contains(said, "hint: ") != c.want || strings.Contains(said, "-q: ") {
				t.Errorf("%s after %d objects on %d cores, want a note: %v\n%s", c.where, c.objects, cores, c.want, said)
			}
		}
	}
}

func TestListOfOneNumber(t *testing.T) {
	for where, want := range map[string]int64{
		"id in [12]": 1, "id in [\n  12\n]": 1, "id not in [12]": 3, "id in [-1.25]": 1, "id in [12] and id>0": 1,
		"id=[12]": 2, "id in [1-2]": 2, "id in [12a]": 2,
	} {
		got, err := strictCount(t, where, 0, `{"id":1}`, `{"id":2}`, `{"id":12}`, `{"id":-1.25}`)
		if got != want || err != nil {
			t.Errorf("%q selects %d, %v, want %d", where, got, err, want)
		}
	}
}

func TestEscapedBracketIsNoWrapping(t *testing.T) {
	got, err := strictCount(t, `g!=\[*`, 0, `{"g":"*"}`, `{"g":"A"}`)
	if got != 2 || err != nil {
		t.Errorf("the glob selects %d, %v, want 2", got, err)
	}
}

// Without arrays, brackets in single quotes are an ordinary text or glob.
func TestQuotedBracketsWithoutArrays(t *testing.T) {
	values := []string{`{"a":"deleted"}`, `{"a":"no"}`, `{"a":"ok"}`}
	for _, where := range []string{`a != '[deleted]'`, `a != '[no subject]'`, `a not in '[xy]* ok *[yz]','[no]'`} {
		if got, err := strictCount(t, where, 0, values...); got != 3 || err != nil {
			t.Errorf("%s selects %d, %v, want 3", where, got, err)
		}
	}
}

func TestArrayEqualsItsText(t *testing.T) {
	const refused = -1
	values := []string{
		`{"a":["admin"]}`, `{"a":[ "dev", "Jos\u00e9" ]}`, `{"a":["guest"]}`, `{"a":[2,5]}`, `{"a":[["x"],["y"]]}`, `{"a":[]}`,
	}
	for where, want := range map[string]int64{
		`a = '["admin"]'`:              1,
		`a != '["admin"]'`:             5,
		`a!=["admin"]`:                 5,
		`a != '["dev","José"]'`:        5,
		`a in '["admin"]','["guest"]'`: 2,
		`a not in b,c,d,e,f,g,h,'[ "admin" ]' or a is null`: 5,
		`(a = '[2,5]' or a = '[["x"], ["y"]]')`:             2,
		`a = '["y"]'`:                                       1,
		`a="[]"`:                                            1,
		`a=[12]`:                                            1, // still a glob
		`a like '["admin"]'`:                                0,
		`a != '["dev"]'`:                                    refused,
		`a != '["José","dev"]'`:                             refused,
		`a not in '["admin"]','["guest","dev"]'`:            refused,
	} {
		got, err := strictCount(t, where, 0, values...)
		if err != nil {
			got = refused
		}
		if got != want {
			t.Errorf("%s selects %d, %v, want %d", where, got, err, want)
		}
	}
}
