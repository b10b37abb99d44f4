//go:build linux

package main

import (
	"bytes"
	"strings"
	"testing"
)

// A ratio is bold exactly when it is on the wrong side of its limit, and what was not measured has no ratio.
func TestRatio(t *testing.T) {
	for _, c := range []struct {
		unit  unit
		limit limit
		want  string
	}{
		{unit{}, limit{1.5, "peer"}, "1.50"},
		{unit{}, limit{1.4, "peer"}, "**1.50**"},
		{unit{}, limit{0, "peer"}, "1.50"},
		{unit{}, limit{2.9, "fresh"}, "**3.00**"},
		{perSecond, limit{1.5, "peer"}, "1.50"},
		{perSecond, limit{1.6, "peer"}, "**1.50**"},
		{perSecond, limit{1, "other"}, "not measured"},
	} {
		r := result{
			unit: c.unit, limits: []limit{c.limit}, peers: []program{{name: "peer", median: 2}},
			binaries: []column{{program{median: 3}, []program{{name: "fresh", median: 1}}}},
		}
		var table strings.Builder
		writeTable(&table, []string{"kvsh"}, []result{r})
		if !strings.Contains(table.String(), "| "+c.want+" × "+c.limit.against+" |") {
			t.Errorf("limit %v: the table is\n%swant the ratio %s", c.limit, &table, c.want)
		}
	}
}

// One slow run does not change the median, but it does set the peak memory.
func TestSummarize(t *testing.T) {
	p := summarize(&contender{samples: []sample{{value: 5}, {value: 900, resident: 7}, {value: 4}, {value: 6}, {value: 1}}})
	if p.median != 5 || p.resident != 7 {
		t.Errorf("summarize = %+v, want a median of 5 and a peak of 7", p)
	}
}

// A row fails if one of its programs gives another answer than the others.
func TestAnswersMustAgree(t *testing.T) {
	echo := func(text string) *contender {
		return &contender{name: text, job: command{args: []string{"echo", text}, answer: sameFigures(1)}.job()}
	}
	once := func(*contender) bool { return false }
	if err := takeTurns([]*contender{echo("1.5"), echo("1.50")}, map[int]answer{}, once); err != nil {
		t.Errorf("equal answers: %v", err)
	}
	if takeTurns([]*contender{echo("1.5"), echo("1.51")}, map[int]answer{}, once) == nil {
		t.Error("different answers were accepted")
	}
}

func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		f    answerFunc
		a, b string
		same bool
	}{
		{sameLines, "a\nb", "b\na", false},
		{sameLinesInAnyOrder, "a\nb", "b\na", true},
		{sameLinesInAnyOrder, "a\nb", "a\nc", false},
		{sameOrders, "order:00000001\t1\t{}", `{"id":"order:00000001"}`, true},
		{sameOrders, "order:00000001", "order:00000002", false},
		{sameFigures(2), "x\t1\t9\ny\t2", "y\t2.0\nx\t1.000001\t8", true},
		{sameFigures(2), "x\t1", "x\t1.01", false},
	} {
		a, b := c.f(bytes.SplitSeq([]byte(c.a), []byte("\n"))), c.f(bytes.SplitSeq([]byte(c.b), []byte("\n")))
		if (a == b) != c.same {
			t.Errorf("%q gives %q and %q gives %q, want equal: %t", c.a, a, c.b, b, c.same)
		}
	}
}

func TestGrid(t *testing.T) {
	var g grid
	for i, millis := range []float64{2, 4, 6, 8} {
		g.add([]string{"small", "large"}[i/2], result{
			title: []string{"get", "set"}[i%2], limits: []limit{{3, "peer"}},
			binaries: []column{{median: millis}}, peers: []program{{name: "peer", median: 2}},
		})
	}
	var got strings.Builder
	g.write(&got, 0, "kvsh")
	const want = "| keys | get | set |\n|---|---|---|\n| small | 1.00 | 2.00 |\n| large | 3.00 | **4.00** |\n"
	if !strings.Contains(got.String(), want) {
		t.Errorf("the grid is\n%swant\n%s", &got, want)
	}
}
