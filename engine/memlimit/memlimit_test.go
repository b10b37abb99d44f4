package memlimit

import (
	"math"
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

// The limit holds while the live data fit, and gives the collector its usual headroom when they are far larger.
func TestLimitFor(t *testing.T) {
	for live := int64(0); live < 1<<30; live += 1 << 20 {
		limit := limitFor(live)
		if live <= standard && limit != standard || live >= standard*3/2 && limit < 2*live {
			t.Fatalf("limitFor(%d MiB) = %d MiB", live>>20, limit>>20)
		}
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
	Relax(true)
	waitForLimit(t, "the relaxed limit", func(limit int64) bool { return limit == relaxed })
	Relax(false)
	waitForLimit(t, "the standard after that", func(limit int64) bool { return limit == standard })
}

func waitForLimit(t *testing.T, want string, isWanted func(int64) bool) {
	t.Helper()
	for start := time.Now(); !isWanted(debug.SetMemoryLimit(-1)); runtime.GC() {
		if time.Since(start) > 2*time.Minute {
			t.Fatalf("the limit = %d, want %s", debug.SetMemoryLimit(-1), want)
		}
	}
}
