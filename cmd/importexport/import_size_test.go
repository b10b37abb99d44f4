package importexport

import (
	"math/rand/v2"
	"testing"

	"kvsh/scripts/search"
)

func TestBatchIsTheLargestThatFits(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		sizer := newBatchSizer("etcd://host/app")
		usualWeight := 1 + r.IntN(4000)
		sums := []int{0} // sums[i] is the weight of the first i records
		for i := range 3 * usualBatch {
			weight := 1 + r.IntN(usualWeight)
			if r.IntN(usualBatch) == 0 {
				weight = r.IntN(etcdBatchBytes * 5 / 4)
			}
			sizer.add(weight)
			sums = append(sums, sums[i]+weight)
		}
		fits := func(batch int) bool {
			for i := range len(sums) - batch {
				if sums[i+batch]-sums[i] > etcdBatchBytes {
					return false
				}
			}
			return true
		}
		want := usualBatch
		for want > 1 && !fits(want) {
			want--
		}
		if sizer.batch != want {
			t.Errorf("batch = %d, want %d", sizer.batch, want)
		}
	})
}
