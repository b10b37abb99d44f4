package field

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// Each number is in the range that its group is named after.
func TestLawRangesHoldTheirNumbers(t *testing.T) {
	search.Rounds(t, 100, func(t *testing.T, r *rand.Rand) {
		var (
			s      Summary
			values []Value
		)
		offset, exponent, zeros := r.IntN(400)-200, r.IntN(7)-4, r.IntN(2)*5000
		for i := range 100 + zeros {
			n := offset + r.IntN(300)
			if i >= 100 {
				n = 0
			}
			values = append(values, Parse(fmt.Appendf(nil, "%de%d", n, exponent)))
			s.Add("k", values[i])
		}
		groups := NewGroups("n", &s, Histogram)
		for _, v := range values[:min(len(values), 101)] {
			groups.NextKey()
			group, _, _ := groups.Add(v)
			low, high, isRange := strings.Cut(group.Name, "–")
			if !isRange {
				high = low
			}
			high, open := strings.CutPrefix(high, "<")
			if !IsNumber([]byte(low)) || !IsNumber([]byte(high)) {
				t.Fatalf("%s is in the group %q", v.Raw, group.Name)
			}
			toHigh := compareNumbers(v.Raw, []byte(high))
			if compareNumbers(v.Raw, []byte(low)) < 0 || toHigh > 0 || (open && toHigh == 0) {
				t.Fatalf("%s is in the group %q", v.Raw, group.Name)
			}
		}
		if n := len(groups.All(nil, false)); n > maxRanges+1 {
			t.Fatalf("%d ranges, want at most %d", n, maxRanges+1)
		}
	})
}

func TestLawMedianIsTheMiddle(t *testing.T) {
	search.Rounds(t, 200, func(t *testing.T, r *rand.Rand) {
		var (
			n      Numbers
			sorted []float64
		)
		distinct := 1 + r.IntN(100)
		for i := range 1 + r.IntN(60) {
			sorted = append(sorted, float64(r.IntN(distinct)))
			n.add(sorted[i])
		}
		slices.Sort(sorted)
		want := (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
		if got := n.Quantile(0.5); got != want {
			t.Fatalf("the median of %v = %v, want %v", sorted, got, want)
		}
	})
}

func TestStatistics(t *testing.T) {
	for _, c := range []struct{ list, sum, average, median string }{
		{`[80,"9.99"]`, "89.99", "45.00", "45.00"},
		{`[19.989999999999998436,0.01]`, "19.999999999999998436", "10", "9.999999999999998"},
		{`[1,2,2]`, "5", "1.67", "2"},
		{`[1e-3,2.5e-2]`, "0.026", "0.013", "0.013"},
		{`[0.30000000000000004,0.1234567890123456]`, "0.42345678901234564", "0.2117283945061728", "0.2117283945061728"},
		{`[9223372036854775807,9223372036854775807]`, "18446744073709551614", "9223372036854775807", "9.22337203685478e+18"},
		{`[1700000000123456,1700000000123457,1700000000123459]`, "5100000000370372", "1700000000123457.33", "1700000000123457"},
		{`["03",".5","12e45678","N/A",null]`, "3.5", "1.75", "1.75"},
	} {
		var s Summary
		s.Add("k", Parse([]byte(c.list)))
		n := &s.Numbers
		if n.Sum.String() != c.sum || n.Average() != c.average || n.Median() != c.median {
			t.Errorf("%s: sum %s, average %s, median %s, want %s, %s, %s", c.list, &n.Sum, n.Average(), n.Median(), c.sum, c.average, c.median)
		}
	}
}

func TestBudgetBoundsManySummaries(t *testing.T) {
	testenv.Slow(t)
	var b Budget
	const values = 3000
	for range 400 {
		s := b.NewSummary()
		for i := range values {
			s.Add("k", Value{Number, strconv.AppendInt(nil, int64(i), 10)})
		}
		if used := b.usedBytes(); used > budgetBytes*3/2 {
			t.Fatalf("%d summaries use %d bytes", len(b.summaries), used)
		}
	}
	if b.halvings == 0 {
		t.Fatal("the budget was never reached")
	}
	first := b.summaries[0]
	distinct, _ := first.DistinctCount()
	if math.Abs(float64(distinct)-values) > values/10 || first.Numbers.Sum.String() != "4498500" {
		t.Errorf("after shrinking: %d distinct values with the sum %s", distinct, &first.Numbers.Sum)
	}
}

func TestLearnerLimits(t *testing.T) {
	name := strings.Repeat("n", 1000)
	deep := strings.Repeat(`{"`+name+`":`, 999) + "1" + strings.Repeat("}", 999)
	wide := `{"u":0`
	for i := range MaxFields + 200 {
		wide += fmt.Sprintf(`,"u%d":1`, i)
	}
	for _, value := range []string{deep, wide + "}"} {
		l := NewLearner()
		l.Each([]byte(value), func(int, Value) {})
		last := ""
		l.Each([]byte("3"), func(i int, _ Value) { last = l.Names()[i] })
		size := len(strings.Join(l.Names(), ""))
		if !l.More || last != Whole || size > maxNameBytes+len(Whole) {
			t.Errorf("More = %v, last field %q, %d bytes of names", l.More, last, size)
		}
	}
}
