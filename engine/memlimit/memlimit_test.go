package memlimit

import (
	"math"
	"math/bits"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

func TestScale(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	const size = 140 << 20
	for limit, want := range map[int64]int64{math.MaxInt64: size, standard: size, standard / 2: size / 2, 0: size / 7} {
		debug.SetMemoryLimit(limit)
		if got := Scale(size); got != want {
			t.Errorf("Scale(%d) with the limit %d = %d, want %d", size, limit, got, want)
		}
	}
}

// The limit holds while the live data fit with room to spare. It always leaves the collector some headroom, and the usual
// headroom if the data are full of pointers or far larger than the standard limit.
func TestLimitFor(t *testing.T) {
	for live := int64(0); live < 1<<30; live += 1 << 20 {
		buffers, pointers := limitFor(standard, live, 0), limitFor(standard, live, live)
		check := func(ok bool, want string) {
			t.Helper()
			if !ok {
				t.Fatalf("limitFor(%d MiB) = %d MiB without pointers and %d MiB with them, want %s", live>>20, buffers>>20, pointers>>20, want)
			}
		}
		check(buffers >= live+live/10, "a tenth of headroom")
		check(pointers >= 2*live, "the usual headroom for pointers")
		check(live > standard*7/8 || buffers == standard, "the standard limit for buffers")
		check(live > standard*2/5 || pointers == standard, "the standard limit for pointers")
		check(live < standard*3/2 || buffers >= 2*live, "the usual headroom for large buffers")
	}
}

func TestApply(t *testing.T) {
	const chosen = 4 * standard
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(chosen))
	t.Setenv("GOMEMLIMIT", "896MiB")
	Apply()
	for range 20 {
		runtime.GC()
	}
	if got := debug.SetMemoryLimit(-1); got != chosen {
		t.Fatalf("the limit with GOMEMLIMIT = %d, want %d", got, chosen)
	}

	t.Setenv("GOMEMLIMIT", "")
	Apply()
	waitForLimit(t, "the standard", func(limit int64) bool { return limit == standard })
	large := make([]byte, 2*standard)
	waitForLimit(t, "room for large data", func(limit int64) bool { return limit > 4*standard })
	runtime.KeepAlive(large)
	waitForLimit(t, "the standard again", func(limit int64) bool { return limit == standard })
	pointers := make([]*byte, standard*3/4/(bits.UintSize/8))
	waitForLimit(t, "room to scan pointers", func(limit int64) bool { return limit > standard })
	runtime.KeepAlive(pointers)
	waitForLimit(t, "the standard without them", func(limit int64) bool { return limit == standard })
	release := Reserve(standard)
	buffers := make([]byte, standard*3/2)
	waitForLimit(t, "the standard plus the reserve", func(limit int64) bool { return limit == 2*standard })
	runtime.KeepAlive(buffers)
	release()
	waitForLimit(t, "the standard without the reserve", func(limit int64) bool { return limit == standard })
}

func waitForLimit(t *testing.T, want string, isWanted func(int64) bool) {
	t.Helper()
	for start := time.Now(); !isWanted(debug.SetMemoryLimit(-1)); runtime.GC() {
		if time.Since(start) > 2*time.Minute {
			t.Fatalf("the limit = %d, want %s", debug.SetMemoryLimit(-1), want)
		}
	}
}
