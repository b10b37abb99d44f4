package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/storetest"
)

// A meter counts the requests of a client.
type meter struct {
	http.RoundTripper
	count  atomic.Int64
	before func(n int) // if not nil, it runs before request number n
}

func (m *meter) RoundTrip(r *http.Request) (*http.Response, error) {
	if n := m.count.Add(1); m.before != nil {
		m.before(int(n))
	}
	return m.RoundTripper.RoundTrip(r)
}

func (m *meter) requests() int { return int(m.count.Load()) }

// openMetered opens the database app. The test must not be parallel, because this keeps slow answers from causing more requests.
func openMetered(t *testing.T, hosts string) (*store.Store, *meter) {
	t.Helper()
	usual := answerTime
	answerTime = storetest.Limit
	t.Cleanup(func() { answerTime = usual })
	b, err := Open("etcd://"+hosts+"/app", store.Connection{Wait: storetest.Limit})
	if err != nil {
		t.Fatal(err)
	}
	m := &meter{RoundTripper: newTransport(nil)}
	b.(*backend).newTransport = func(*tls.Config) http.RoundTripper { return m }
	b.(*backend).connectAgain()
	db := store.New(store.Guarded(b), store.Options{})
	t.Cleanup(func() { db.Close() })
	storetest.Set(t, db, "first", 1) // This waits for a leader.
	m.count.Store(0)
	return db, m
}

func TestReadBesideUploadOnEtcd(t *testing.T) {
	defer func(usual time.Duration) { answerTime = usual }(answerTime)
	answerTime = storetest.Limit
	relay := storetest.NewRelay(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts())
	storetest.ReadBesideUpload(t, open(t, relay.Addr, "app", store.Options{}), relay)
}

// The second call of a large read is held until the third has begun.
func TestParallelReads(t *testing.T) {
	db, m := openMetered(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts())
	third := make(chan struct{})
	m.before = func(n int) {
		if n == 3 {
			close(third)
		}
		if n == 2 {
			select {
			case <-third:
			case <-time.After(storetest.Limit / 2):
				t.Error("the calls go one by one")
			}
		}
	}
	if err := db.Update(t.Context(), func(tx engine.Tx) error { return storetest.Replace(tx, storetest.Keys("k", 500)...) }); err != nil {
		t.Error(err)
	}
}

func TestTripsOnEtcd(t *testing.T) {
	relay := storetest.NewRelay(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts())
	db, m := openMetered(t, relay.Addr)
	storetest.Trips(t, db, m.requests, relay.Bytes, 2)
	storetest.Prefetch(t, db)
}

// Coming second costs one more request. The log still has the version that the commit has really replaced.
func TestComingSecond(t *testing.T) {
	hosts := etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	db, m := openMetered(t, hosts)
	rival := open(t, hosts, "app", store.Options{})
	m.before = func(n int) {
		if n <= 4 { // These are the two reads, and two tries.
			storetest.Set(t, rival, "a", n)
		}
	}
	storetest.Set(t, db, "a", 5)
	if m.requests() != 5 {
		t.Errorf("%d requests, want 5", m.requests())
	}
	values := ""
	for e, err := range rival.Versions(t.Context(), "", "a") {
		if err != nil {
			t.Fatal(err)
		}
		values += string(e.Value)
	}
	if values != "54321" {
		t.Errorf("the versions are %q, want 54321", values)
	}
}

func TestCommitsOfOneProcessDoNotCollide(t *testing.T) {
	const writers = 16
	db, m := openMetered(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts())
	var ready, done sync.WaitGroup
	ready.Add(writers)
	for _, key := range storetest.Keys("k", writers) {
		done.Go(func() {
			err := db.UpdateConcurrently(t.Context(), func(tx engine.Tx) error {
				err := storetest.Replace(tx, key)
				ready.Done()
				ready.Wait()
				return err
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	done.Wait()
	if m.requests() != 3*writers {
		t.Errorf("%d requests, want %d", m.requests(), 3*writers)
	}
}

func TestLargeCommitCountsAgainstQuota(t *testing.T) {
	t.Parallel()
	db := open(t, etcdtest.Start(t, 1, "--unsafe-no-fsync", "--quota-backend-bytes", "200000").Hosts(), "app", store.Options{})
	err := db.Update(t.Context(), func(tx engine.Tx) (err error) {
		for _, key := range storetest.Keys("k", 100) {
			err = errors.Join(err, tx.Set(key, make([]byte, 3000)))
		}
		return err
	})
	if !errors.Is(err, store.ErrFull) {
		t.Errorf("Update() = %v, want ErrFull", err)
	}
}

// Keeping the record outside the nested transactions does not make the largest commit smaller.
func TestLargestCommits(t *testing.T) {
	t.Parallel()
	hosts := etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	db := open(t, hosts, "app", store.Options{})
	for _, n := range []int{62, 63, 64*63 - 1, 64 * 63, 64*64 - 2} {
		if err := db.Update(t.Context(), func(tx engine.Tx) error { return storetest.Replace(tx, storetest.Keys("k", n)...) }); err != nil {
			t.Errorf("Update() of %d keys = %v", n, err)
		}
	}
}

// A starvingBackend treats every transaction as starving.
type starvingBackend struct{ *backend }

func (b starvingBackend) Commit(ctx context.Context, t *store.Transaction) (store.Answer, error) {
	t.Begin = time.Now().Add(-time.Minute)
	return b.backend.Commit(ctx, t)
}

// A conflict earns a starving transaction a turn. If the transaction then gives up, so that a
// person can decide, the turn ends too.
func TestUnusedTurnIsReleased(t *testing.T) {
	t.Parallel()
	hosts := etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	opened, err := Open("etcd://"+hosts+"/app", store.Connection{Wait: storetest.Limit})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	b := opened.(*backend)
	var hadTurn []bool
	recordTurn := func() {
		var h head
		_, err := b.txn(t.Context(), nil, b.readHead(&h))
		hadTurn = append(hadTurn, err == nil && h.turnHolder != "")
	}
	err = store.New(starvingBackend{b}, store.Options{}).Update(t.Context(), func(tx engine.Tx) error {
		recordTurn()
		if len(hadTurn) > 1 {
			return nil
		}
		err := storetest.Replace(tx, "a")
		storetest.Set(t, open(t, hosts, "app", store.Options{}), "a", 1)
		return err
	})
	recordTurn()
	if want := []bool{false, true, false}; err != nil || !slices.Equal(hadTurn, want) {
		t.Errorf("Update() = %v with the turns %v, want %v", err, hadTurn, want)
	}
}
