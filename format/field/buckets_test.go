package field

import "testing"

func TestRangeNames(t *testing.T) {
	for _, c := range []struct {
		low, high string
		integers  bool
		want      string // the range of low, or "" if there are no ranges
	}{
		{"3", "9", true, "3"},
		{"10", "36", true, "10–14"},
		{"10", "36", false, "10–<12.5"},
		{"0.3", "1.2", false, "0.3–<0.4"},
		{"1", "1.0000000000001", false, ""},
	} {
		var numbers Numbers
		low := Value{Number, []byte(c.low)}
		numbers.Add(low)
		numbers.Add(Value{Number, []byte(c.high)})

		got := ""
		if appendName := rangeNamer(&numbers, c.integers); appendName != nil {
			var s scalar
			s.classify(low)
			got = string(appendName(nil, &s))
		}
		if got != c.want {
			t.Errorf("the first range from %s to %s is %q, want %q", c.low, c.high, got, c.want)
		}
	}
}
