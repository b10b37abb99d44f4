package query

import (
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/syntax"
)

var mixedValues = []string{
	`{"a":1,"b":"x","t":"2026-03-05","l":[{"a":1,"b":2},{"a":2}]}`, `{"a":"01","b":"","t":1772668800,"l":[]}`,
	`{"a":true,"b":null,"t":"3/5/2026","l":["x",null]}`, `{"a":"$1,200","b":"X y","":{}}`, `[{"a":1}]`, `{"a":`, `x`, `5`, ``,
}

// checkWhere takes a condition through parsing, evaluation and advice. The oracle is the same tree
// without the indexes of its lists, on a new machine for each value.
func checkWhere(t *testing.T, arg string, values []string) {
	if last := syntax.LastTest(arg); !strings.HasSuffix(arg, last) {
		t.Fatalf("LastTest(%q) = %q, want a suffix", arg, last)
	}
	now := time.Date(2026, 3, 12, 0, 0, 0, 0, time.UTC)
	tree, err := syntax.Tree{}.And(arg, now)
	if err != nil {
		return
	}
	tree = tree.WithAggregated([]string{"l.b"})
	unindexed, _ := syntax.Tree{}.And(arg, now)
	for _, test := range unindexed.Tests {
		test.Index = nil
	}
	judge := advice.NewJudge(tree)
	judge.ProblemsBeforeScan()
	for _, text := range values {
		value := []byte(text)
		got, want := judge.Machine.Selects(t.Context(), "k", value), eval.NewMachine(unindexed).Selects(t.Context(), "k", value)
		if got != want {
			t.Fatalf("%q selects %q: %v, want %v", arg, value, got, want)
		}
		for _, test := range tree.Tests {
			advice.SimilarField(value, test.Field)
		}
		judge.IsJobReliable(value)
		judge.SkippedTimes("k", value)
	}
	for _, p := range slices.Concat(judge.Problems(), judge.Surprises()) {
		advice.IsExpression(p.UnseenField, []string{"a", "b"})
		if p.Text == "" || p.Hint == "" {
			t.Fatalf("%q has the problem %+v, want a text and a hint", arg, p)
		}
	}
}

func FuzzWhere(f *testing.F) {
	for i, arg := range []string{
		`b > '' and a is null`, `(a<>1 or b not like 'X%') and t between 2026-01 and now()`, `a in (1,01,x*,"y",'',null,2026,-7d,true)`,
		`l.a=1 and l."b"!=2`, `b=lower(a)`, `b!=x,y`, `value=[a-z]*`, `t<3/5/2026`, `a>b*2`,
	} {
		f.Add(arg, mixedValues[i])
	}
	f.Fuzz(func(t *testing.T, arg, value string) { checkWhere(t, arg, append([]string{value}, mixedValues...)) })
}

// FuzzWhereTokens turns each byte into a token, and so reaches formulas that random text rarely spells.
func FuzzWhereTokens(f *testing.F) {
	tokens := strings.Split(`a|=|1| and |b| is |null| or |not | in | like | ilike | between |(|)|,|''|""|'|"|!=|<>|<|>=| |t|l.a|l.b|`+
		`value|key|x|'x'|"x"|%|*|[|]|\|.|;|true|NULL|2026|2026-03|-7d|now()|lower(|&&|0|$5|’|2,3,4,5,6,7,y,`, "|")
	for _, seed := range []string{
		"a|=|1| and |b| is |null", "b|<|''| or |a| like |%", "value| in |[|1|]",
		"(|b| |not | in |(|''|,|'x'|)| or |t| between |2026| and |now()|)",
	} {
		var picks []byte
		for token := range strings.SplitSeq(seed, "|") {
			picks = append(picks, byte(slices.Index(tokens, token)))
		}
		f.Add(picks)
	}
	f.Fuzz(func(t *testing.T, picks []byte) {
		const maxTokens = 24
		var arg strings.Builder
		for _, pick := range picks[:min(len(picks), maxTokens)] {
			arg.WriteString(tokens[int(pick)%len(tokens)])
		}
		checkWhere(t, arg.String(), mixedValues)
	})
}
