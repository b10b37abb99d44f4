package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"kvsh/scripts/search"
)

func hour(n float64) time.Time {
	return time.UnixMilli(1e12).Add(time.Duration(n * float64(time.Hour)))
}

// stampsAt returns the stamps of commits whose clocks show the given hours.
func stampsAt(last Stamp, hours ...float64) (stamps []Stamp) {
	for _, n := range hours {
		last = last.Next(hour(n))
		stamps = append(stamps, last)
	}
	return stamps
}

// finderOf returns a RevFinder that knows all stamps. stamps[0] belongs to revision 1.
func finderOf(stamps []Stamp, at, now time.Time) *RevFinder {
	finder := NewRevFinder(at, now, 1, stamps[0])
	for i := 1; i < len(stamps); i++ {
		finder.Add(Rev(i+1), stamps[i])
	}
	return finder
}

// describe returns the result of a search as "3", or as "3 of 3-5" if there are other candidates.
func describe(finder *RevFinder) string {
	rev, ambiguity := finder.Find()
	if ambiguity == nil {
		return fmt.Sprint(rev)
	}
	return fmt.Sprintf("%d of %d-%d", rev, ambiguity.First, ambiguity.Last)
}

// every returns the hours from first to last.
func every(step, first, last float64) (hours []float64) {
	for n := first; n <= last; n += step {
		hours = append(hours, n)
	}
	return hours
}

func TestRevFinder(t *testing.T) {
	type results = map[float64]string
	const year1970 = -277000
	corrected := append(every(1, 0, 1000), every(1, 995, 2000)...)
	for _, test := range []struct {
		name   string
		clocks []float64 // of the commits, in hours
		now    float64
		want   results // for each hour
	}{
		{"in order", []float64{10, 20, 30}, 40, results{5: "0", 10: "1", 29: "2", 39: "3"}},
		{"set back by seconds", []float64{10, 20, 19.99, 30}, 40, results{19: "1", 21: "3"}},
		{"seconds ahead of the reader", []float64{0, 200.01}, 200, results{199: "1"}},
		{"ahead of the reader", []float64{0, 100, 9000}, 200, results{99: "1", 199: "2 of 2-3", 200: "3"}},
		{"ahead once", []float64{0, 10, 900, 20, 30}, 40, results{5: "1", 15: "2 of 2-3", 20: "4", 35: "5"}},
		{"ahead twice", []float64{0, 900, 10, 20, 930, 30}, 40, results{15: "3", 25: "4 of 4-5"}},
		{"five hours ahead", []float64{0, 6, 1.1, 1.2}, 100, results{3: "4 of 1-4", 6: "4", 99: "4"}},
		{"five hours ahead just now", []float64{0, 6, 1.1, 1.2}, 2, results{1.15: "3", 1.5: "4"}},
		{"two hours behind", []float64{1, 5, 3, 9}, 10, results{4: "3 of 1-3", 9.5: "4"}},
		{"five hours ahead at first", []float64{5, 0.1, 0.2}, 100, results{0.15: "2", 3: "3", 99: "3"}},
		{"a year ahead at first", []float64{9000, 0, 24}, 100, results{-5: "0", 10: "2", 99: "3"}},
		{"a year ahead at first, years ago", append([]float64{9000}, every(100, 0, 20000)...), 20050, results{150: "3", 9050: "92"}},
		{"before the creation, at the end", []float64{90, 100, -9000}, 200, results{95: "1", 150: "2 of 2-3", 200: "3"}},
		{"before the creation", []float64{90, 100, -9000, -8999, 150}, 200, results{80: "0", 95: "1", 149: "2 of 2-4", 150: "5"}},
		{"created in 1970", []float64{year1970, 100, 110, year1970, 120}, 200, results{50: "1", 105: "2", 115: "3 of 3-4"}},
		{"ahead, then behind", []float64{0, 9000, 10, 20, -500, 30}, 40, results{15: "3"}},
		{"behind for days", []float64{100, 125, 150, 175, 200, 154, 179, 204, 277}, 278, results{130: "2", 190: "7 of 4-7", 260: "8"}},
		{"a small correction after a pause", []float64{0, 1000.1, 1000}, 1001, results{500: "1", 999.95: "1 of 1-2"}},
		{"the time shown twice", []float64{10, 11, 10.33}, 20, results{10.5: "3 of 1-3"}},
		{"a correction near the time", []float64{10, 10.75, 10.58}, 20, results{10.5: "1 of 1-2"}},
		{"a correction far from the time", []float64{10, 12.17, 12}, 20, results{10.5: "1"}},
		{"a boot without a clock", []float64{10, 11, year1970, 12}, 20, results{10.5: "1"}},
		{"one correction long ago", corrected, 2100, results{993.5: "994", 994.5: "995", 997.5: "1004 of 998-1004", 1500.5: "1507"}},
	} {
		stamps := stampsAt(0, test.clocks...)
		for n, want := range test.want {
			if got := describe(finderOf(stamps, hour(n), hour(test.now))); got != want {
				t.Errorf("%s: hour %v = %s, want %s", test.name, n, got, want)
			}
		}
	}
}

// randomClocks returns the hours that a clock showed at some commits, and the real time of the last one. The clock is
// wrong by up to 200 hours from time to time.
func randomClocks(r *rand.Rand) (clocks []float64, now float64) {
	wrong := 0.0
	for range 20 + r.IntN(100) {
		now += r.ExpFloat64() * 5
		if r.IntN(15) == 0 {
			wrong = float64(r.IntN(2)) * (r.Float64()*400 - 200)
		}
		clocks = append(clocks, now+wrong)
	}
	return clocks, now
}

// A search has the same result without the commits that it does not need.
func TestRevFinderNeeds(t *testing.T) {
	skipped := 0
	search.Rounds(t, 2000, func(t *testing.T, r *rand.Rand) {
		clocks, end := randomClocks(r)
		stamps, at, now := stampsAt(0, clocks...), hour(r.Float64()*end), hour(end+1)
		finder := NewRevFinder(at, now, 1, stamps[0])
		for from := 0; from < len(stamps)-1; {
			to := min(from+1+r.IntN(10), len(stamps)-1)
			if !finder.Needs(stamps[to]) {
				skipped += to - 1 - from
				from = to - 1
			}
			for ; from < to; from++ {
				finder.Add(Rev(from+2), stamps[from+1])
			}
		}
		all := finderOf(stamps, at, now)
		if got, want := describe(finder), describe(all); got != want {
			t.Fatalf("clocks %v at %v: got %s, with all commits %s", clocks, at, got, want)
		}
	})
	if skipped == 0 {
		t.Error("no commit was left out")
	}
}
