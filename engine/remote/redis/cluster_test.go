package redis

import (
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
	"kvsh/scripts/storetest"
)

func TestMovedTo(t *testing.T) {
	for answer, want := range map[refusal]string{
		"MOVED 3999 10.0.0.6:7": "10.0.0.6:7", "MOVED 3999 :7": "10.0.0.5:7", "MOVED 3999 ::1:7": "[::1]:7", "MOVED 3999 a.example:7": "a.example:7",
		"ERR no such command": "", "CLUSTERDOWN Hash slot": "", "": "",
	} {
		if got := answer.to("MOVED", "10.0.0.5:6379"); got != want {
			t.Errorf("the answer %q names %q, want %q", answer, got, want)
		}
	}
}

// If the master dies, a replica has all that was acknowledged with acks=1. Moving the database to another master, while
// others write, changes nothing.
func TestKillMaster(t *testing.T) {
	t.Parallel()
	c := redistest.StartCluster(t, 2*time.Second)
	testKillMaster(t, c, redistest.Addrs(c.Servers)+"/kill?acks=1", c.Move)
	testLost(t, c)
	testLostLater(t, c)
}

func TestKillMasterOfSentinels(t *testing.T) {
	t.Parallel()
	c := redistest.StartSentinels(t)
	testKillMaster(t, c, redistest.Addrs(c.Sentinels)+"/kill?acks=1&sentinel=main", func(string) {})
}

func testKillMaster(t *testing.T, c *redistest.Cluster, address string, move func(name string)) {
	r := search.Rand(t)
	kills := 1
	if search.Budget(t) > 0 {
		kills = 20
	}
	t.Logf("%d kills", kills)
	wait := time.Second
	storetest.Outcomes(t, func() engine.Store {
		wait = 31*time.Second - wait // every other program may give up before the master is replaced
		return openWaiting(t, address, wait, store.Options{})
	}, func() {
		for range kills {
			time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond)
			move("kill")
			c.Replace("kill")
		}
		time.Sleep(100 * time.Millisecond)
	})
}

// If the master dies before its replica has a transaction, every store that has seen it notices that. With acks=1 nobody was
// told that it is committed, so only the transactions that have read it cannot go on.
func testLost(t *testing.T, c *redistest.Cluster) {
	address := redistest.Addrs(c.Servers) + "/lost"
	plain, safe := openAt(t, address, store.Options{}), openAt(t, address+"?acks=1", store.Options{})
	reader := openAt(t, address+"?acks=1", store.Options{})
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(engine.Set(ctx, safe, "a", nil))
	must(safe.SetSetting(ctx, "acks", "0")) // Otherwise plain would wait for the replica too.
	var begun []engine.OpenTx
	c.ReplaceWithout("lost", func() {
		must(engine.Set(ctx, plain, "a", []byte("lost")))
		_, err := engine.Get(ctx, reader, "a")
		must(err)
		for range 2 {
			tx, err := safe.Begin(ctx)
			must(err)
			must(tx.Set("b", nil))
			begun = append(begun, tx)
		}
	})
	must(engine.Set(ctx, openAt(t, address, store.Options{}), "a", []byte("other"))) // has the same revision
	for _, tx := range begun {
		if err := tx.Commit(ctx); !errors.Is(err, engine.ErrReplaced) || errors.Is(err, engine.ErrUnknownOutcome) {
			t.Errorf("Commit() after a lost transaction = %v, want ErrReplaced", err)
		}
	}
	if value, err := engine.Get(ctx, reader, "a"); string(value) != "other" || err != nil {
		t.Errorf("with acks=1, Get() = %q, %v, want the new value", value, err)
	}
	must(engine.Set(ctx, safe, "b", nil))
	for range 2 {
		if _, err := engine.Get(ctx, plain, "a"); !errors.Is(err, engine.ErrReplaced) {
			t.Errorf("Get() after a lost transaction = %v, want ErrReplaced", err)
		}
	}
}

// If the answer to a commit is lost, and a replica that took over has the transaction, but not a later one, then the commit
// does not count twice.
func testLostLater(t *testing.T, c *redistest.Cluster) {
	address := redistest.Addrs(c.Servers) + "/later"
	b, err := Open("redis://"+address+"?acks=1", store.Connection{Wait: storetest.Limit})
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(&resendingBackend{b, func() {}, func() {
		// Otherwise the next writer would wait for the replica too.
		if err := b.SetSetting(t.Context(), "acks", "0"); err != nil {
			t.Error(err)
		}
		c.ReplaceWithout("later", func() {
			if err := engine.Set(t.Context(), openAt(t, address, store.Options{}), "b", nil); err != nil {
				t.Error(err)
			}
			if h, err := b.Head(t.Context()); h.Newest != 2 || err != nil {
				t.Errorf("Head() = %+v, %v, want revision 2", h, err)
			}
		})
	}}, store.Options{})
	defer db.Close()
	runs := 0
	err = db.Update(t.Context(), func(tx engine.Tx) error {
		runs++
		return tx.Set("a", nil)
	})
	if err != nil || runs != 1 {
		t.Errorf("Update() = %v after %d runs, want one", err, runs)
	}
}
