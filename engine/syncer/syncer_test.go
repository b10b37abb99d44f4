package syncer

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
)

// The pauses grow during an outage, whether it is the connection or the store behind it that
// fails. They are short again in the next outage.
func TestBackoff(t *testing.T) {
	for _, canConnect := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) { testBackoff(t, canConnect) })
	}
}

func testBackoff(t *testing.T, canConnect bool) {
	here, there := polledStore{openPath(t, t.TempDir()+"/here.kv")}, polledStore{openPath(t, t.TempDir()+"/there.kv")}
	mustSet(t, here, "k")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	outage := []float64{1, 2, 4, 8, 16, 30, 30}
	want := slices.Concat([]float64{0}, outage, outage)
	var pauses []float64
	var conn io.ReadWriteCloser
	lastDial := time.Now()
	dial := func() (io.ReadWriteCloser, error) {
		var err error
		if len(pauses)%len(outage) != 0 {
			err = engine.ErrUnavailable
		}
		pauses = append(pauses, time.Since(lastDial).Seconds())
		lastDial = time.Now()
		if err != nil && !canConnect {
			return nil, err
		}
		conn = serveInMemory(t, func(bool) (Store, error) { return there, err }, nil)
		return conn, nil
	}
	o := Options{
		Reopen: func() (Store, Store, error) { return here, nil, nil },
		InSync: func(Arrived, Arrived) {
			conn.Close()
			if len(pauses) >= len(want) {
				stop()
			}
		},
	}
	if err := SyncPipe(ctx, here, dial, false, o); !errors.Is(err, context.Canceled) || !slices.Equal(pauses, want) {
		t.Errorf("canConnect %v: SyncPipe() = %v after pauses of %v seconds, want %v", canConnect, err, pauses, want)
	}
}

// A lockedStore makes each write wait, as another writer would.
type lockedStore struct{ Store }

func (s lockedStore) Update(ctx context.Context, fn func(engine.Tx) error) error {
	<-time.After(5 * time.Minute)
	return s.Store.Update(ctx, fn)
}

// The time that either store takes neither counts as clock skew nor hides it.
func TestClockSkewOfSlowStores(t *testing.T) {
	for _, skew := range []time.Duration{0, 2 * time.Minute, -5 * time.Minute} {
		for slow := range 2 {
			synctest.Test(t, func(t *testing.T) {
				here := Local.Memory("here", time.Now)
				defer here.Close()
				there := Local.Memory("there", func() time.Time { return time.Now().Add(skew) })
				defer there.Close()
				mustSet(t, here, "a")
				mustSet(t, there, "b")
				stores := []Store{here, there}
				stores[slow] = lockedStore{stores[slow]}

				var ahead time.Duration
				o := Options{Once: true, InSync: func(_, b Arrived) { ahead = b.Ahead }}
				if err := Sync(t.Context(), stores[0], stores[1], o); err != nil || ahead != skew {
					t.Errorf("store %d is slow: Sync() = %v with Ahead %s, want %s", slow, err, ahead, skew)
				}
			})
		}
	}
}
