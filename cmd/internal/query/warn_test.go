package query

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/secret"

	"github.com/spf13/cobra"
)

// A warningExample is a condition whose advice depends on an odd value among usual ones.
type warningExample struct {
	where      string
	usual, odd string
	text       string // appears in the transcript only with the odd value
	isCured    bool   // the text appears only without the odd value
	isMajority bool   // the odd value must outnumber the usual one
}

// warningExamples has an example of each warning and refusal that depends on the values.
var warningExamples = []warningExample{
	// Fields, and a mix of objects and arrays.
	{where: "b!=1", usual: `{"a":1}`, odd: `{"b":1}`, text: "refusal: no value has the field", isCured: true},
	{where: "b=1", usual: `{"a":1}`, odd: secret.Marker + "x", text: "no plain value has the field"},
	{where: "a=1", usual: `{"a":1}`, odd: secret.Marker + "x", text: "secrets were skipped"},
	{where: "a=1", usual: `{"a":1}`, odd: `[{"a":1}]`, text: "refusal: the selected values include both"},
	{where: "a=1", usual: `[{"a":1}]`, odd: `{"a":1}`, text: "refusal: the selected values include both"},
	{where: "a.x=1 and a.y=1", usual: `{"a":[{"x":1,"y":1}]}`, odd: `{"a":[{"x":1},{"y":1}]}`, text: "also taken from elements"},
	{where: "value=''", usual: `x`, odd: `{"a":1}`, text: "refusal: JSON objects are selected"},
	{where: "value=*x*", usual: `y`, odd: `{"a":"x"}`, text: "not the whole text"},

	// Operands in the syntax of another language.
	{where: "a=b", usual: `{"a":"x"}`, odd: `{"b":1}`, text: "is the name of a field"},
	{where: "a!=x and not b", usual: `{"a":"x"}`, odd: `{"b":1}`, text: "was compared as one text"},
	{where: "a!=lower(b)", usual: `{"a":"x"}`, odd: `{"b":1}`, text: "looks like a function of a field"},
	{where: "a!=b*c", usual: `{"a":"x","b":1}`, odd: `{"a":1}`, text: "looks like arithmetic", isMajority: true},
	{where: "a===x", usual: `{"a":"y"}`, odd: `{"a":"=x"}`, text: "the extra = is not part", isCured: true},
	{where: "a=~x", usual: `{"a":"y"}`, odd: `{"a":"~x"}`, text: "~ does not start", isCured: true},
	{where: "a=x%", usual: `{"a":"y"}`, odd: `{"a":"xy"}`, text: "% is not a wildcard"},
	{where: "a like 'x*'", usual: `{"a":"y"}`, odd: `{"a":"xy"}`, text: "but some are like"},
	{where: "a!=x,y", usual: `{"a":"z"}`, odd: `{"a":"y"}`, text: `but some are "y"`},
	{where: `a!=["admin"]`, usual: `{"a":["user"]}`, odd: `{"a":["admin","dev"]}`, text: "refusal: a"},
	{where: `a != '["admin"]'`, usual: `{"a":"user"}`, odd: `{"a":"admin"}`, text: "refusal: a"},
	{where: `a != '["admin"]'`, usual: `{"a":["admin"]}`, odd: `{"a":["admin","dev"]}`, text: "refusal: a"},
	{where: `a != '[admin]'`, usual: `{"a":["user"]}`, odd: `{"a":["admin"]}`, text: "refusal: a"},
	{where: `a!=[\"admin\"]`, usual: `{"a":["user"]}`, odd: `{"a":["admin"]}`, text: "refusal: a"},
	{where: `a!=\"admin\"`, usual: `{"a":["user"]}`, odd: `{"a":["admin"]}`, text: "refusal: a"},
	{where: `a!=[\"admin\",\"dev\"]`, usual: `{"a":["user"]}`, odd: `{"a":["admin"]}`, text: "refusal: a"},
	{where: `a!=[ "site admin" ]`, usual: `{"a":["user"]}`, odd: `{"a":["site admin","dev"]}`, text: "refusal: a"},
	{where: `a not in [admin]`, usual: `{"a":["user"]}`, odd: `{"a":["admin"]}`, text: "refusal: a"},
	{where: "a not in b,c,d,e,f,g,h,x|y", usual: `{"a":"z"}`, odd: `{"a":"y"}`, text: `but some are "y"`},
	{where: `a != "['admin']"`, usual: `{"a":"['admin']"}`, odd: `{"a":["admin"]}`, text: "refusal: a"},
	{where: `a != "[admin]"`, usual: `{"a":["user"]}`, odd: `{"a":["admin"]}`, text: "refusal: a"},

	// Accidents of a negation.
	{where: "a!=Open", usual: `{"a":"paid"}`, odd: `{"a":"open"}`, text: "differs only in letter case"},
	{where: "a!=open", usual: `{"a":"paid"}`, odd: `1042`, text: "whose value is no record"},

	// Caveats of comparisons.
	{where: "a>1", usual: `{"a":2}`, odd: `{"a":"N/A"}`, text: "cannot be compared with a number"},
	{where: "a>2026-01", usual: `{"a":"never"}`, odd: `{"a":"Monday, March 2, 2026"}`, text: "failure: a>2026-01"},
	{where: "a>1", usual: `{"a":2}`, odd: `{"a":NaN}`, text: "does not parse"},
	{where: "a!=200", usual: `{"a":"timeout"}`, odd: `{"a":"200 OK"}`, text: "refusal: a!=200"},
	{where: "a=1200", usual: `{"a":"NA"}`, odd: `{"a":"1,200"}`, text: "failure: a=1200"},
	{where: "a=3", usual: `{"a":3}`, odd: `{"a":"03"}`, text: "spelled differently"},
	{where: "time>2026", usual: `{"time":1}`, odd: `{"time":1772704800}`, text: "may be Unix time"},
	{where: "a>=M", usual: `{"a":"x"}`, odd: `{"a":1}`, text: "had to be compared as text", isMajority: true},
	{where: "a>=M", usual: `{"a":1}`, odd: `{"a":"x"}`, text: "had to be compared as text", isMajority: true, isCured: true},
	{where: "a=NULL", usual: `{"a":null}`, odd: `{"a":"NULL"}`, text: "no value has exactly this text", isCured: true},
	{where: "a>$20", usual: `{"a":"$30"}`, odd: `{"a":"$100"}`, text: "failure: a>$20"},
	{where: "a=*[bot]", usual: `{"a":"cat"}`, odd: `{"a":"x[bot]"}`, text: "these very brackets"},
	{where: `a="x*"`, usual: `{"a":"y"}`, odd: `{"a":"xy"}`, text: "are not wildcards"},
	{where: "a like 'x%'", usual: `{"a":"xy"}`, odd: `{"a":"Xy"}`, text: "like is case-sensitive"},
	{where: "a<>1", usual: `{"a":0}`, odd: `{"a":true}`, text: "refusal: a<>1: true is not 1"},

	// Documented differences from SQL.
	{where: "a<>x", usual: `{"a":"y"}`, odd: `{}`, text: "unlike in SQL"},
	{where: "a<>x", usual: `{"a":""}`, odd: `{"a":["x",null]}`, text: "(a<>x and (a<>x or a is null))"},
	{where: "a='x*'", usual: `{"a":"xy"}`, odd: `{"a":"x*"}`, text: "so it is a glob"},
	{where: "a='x*'", usual: `{"a":"x*"}`, odd: `{"a":"xy"}`, text: "so it is a glob"},
}

// transcript returns what a scan selects, its notes with and without -q, the failure of a read, and
// the refusal of a write.
func transcript(t *testing.T, where string, values []string, cores, weight int) string {
	t.Helper()
	useCores(t, cores)
	var out strings.Builder
	for _, label := range []string{"", "-q: "} {
		var sel Selector
		var c cobra.Command
		sel.BindWhere(&c)
		if err := c.Flags().Set("where", where); err != nil {
			t.Fatal(err)
		}
		var notes strings.Builder
		s := session.NewSession(terminal.Streams{Out: &notes, Err: &notes, LookupEnv: func(string) (string, bool) { return "", false }})
		s.Settings.Quiet = label != ""
		n, err := sel.Count(WithBatchWeight(t.Context(), weight), s, valuesTx{values: values}, engine.Range{})
		if err != nil {
			t.Fatal(err)
		}
		sel.Warn(t.Context(), s)
		for line := range strings.Lines(notes.String()) {
			out.WriteString(label + line)
		}
		if failure, ok := errors.AsType[*exit.Error](s.DB.Refusal()); ok {
			fmt.Fprintf(&out, "failure: %v; %s\n", failure, failure.Hint.Text)
		}
		fmt.Fprintf(&out, "%d selected; refusal: %v\n", n, sel.Where.Refusal())
	}
	return out.String()
}

// Only a worker sees the odd value, so the advice is right only if its observations are merged.
func TestAdviceCoversLateBatches(t *testing.T) {
	const usualCount = 5 * directBatches // more than the caller handles, with either weight below
	for _, e := range warningExamples {
		usual, odd := slices.Repeat([]string{e.usual}, usualCount), []string{e.odd}
		if e.isMajority {
			odd = slices.Repeat(odd, 2*usualCount)
		}
		values := slices.Concat(usual, odd, usual[:3])
		without, want := transcript(t, e.where, usual, 1, 1), transcript(t, e.where, values, 1, 1)
		if strings.Contains(without, e.text) != e.isCured || strings.Contains(want, e.text) == e.isCured {
			t.Errorf("%s: %s does not decide on %q; without it:\n%swith it:\n%s", e.where, e.odd, e.text, without, want)
		}
		for _, weight := range []int{1, 3 * entryWeight} {
			if got := transcript(t, e.where, values, 4, weight); got != want {
				t.Errorf("%s with a late %s, in batches of weight %d:\n%swith one core:\n%s", e.where, e.odd, weight, got, want)
			}
		}
	}
}
