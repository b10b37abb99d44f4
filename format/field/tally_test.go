package field

import "testing"

// The example is the most alarming value, however the values are divided between two goroutines.
func TestTallyExample(t *testing.T) {
	text := func(s string) Value { return Value{Kind: Text, Raw: []byte(s)} }
	values := []Value{text("NA"), text("unknown"), text("12 kg"), text("13,5"), {Raw: []byte("{NaN}")}, text("$90")}
	for last, want := range []string{"NA", "NA", "12 kg", "12 kg", "{NaN}", "{NaN}"} {
		for split := range last + 2 {
			var tally, later Tally
			for _, v := range values[:split] {
				tally.Add("k", v)
			}
			for _, v := range values[split : last+1] {
				later.Add("k", v)
			}
			tally.Merge(later)
			if tally.Text != want || tally.N != int64(last+1) || tally.MayHoldNumbers() != (want != "NA") {
				t.Errorf("tally of %d values, split at %d = %+v, want the example %q", last+1, split, tally, want)
			}
		}
	}
}
