package etcd

import (
	"errors"
	"iter"
	"net/http"
	"sync/atomic"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/engine/setting"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/storetest"
)

// A write that etcd applies although it answers "no space" is never reported as refused. A real etcd does that only in a race,
// so a gateway replaces the answers. TestFullServer covers the write that is really refused.
func TestAppliedDespiteQuota(t *testing.T) {
	t.Parallel()
	var failsAfterWrite, isFailing atomic.Bool
	server := gateway(t, etcdtest.Start(t, 1, "--unsafe-no-fsync"), func(w http.ResponseWriter, answer []byte) {
		isWrite := message(answer[5:]).get(3).bytes.get(kindPut).bytes != nil
		if !isWrite && !isFailing.Load() {
			_, _ = w.Write(answer)
			return
		}
		isFailing.Store(failsAfterWrite.Load())
		w.Header().Set("Grpc-Status", "8")
		w.Header().Set("Grpc-Message", "etcdserver: mvcc: database space exceeded")
	})
	db := open(t, server, "full", store.Options{})
	if err := engine.Set(t.Context(), db, "a", nil); err != nil {
		t.Errorf("Set() = %v", err)
	}
	if err := db.SetSetting(t.Context(), setting.Keep, "1h"); err != nil {
		t.Errorf("SetSetting() = %v", err)
	}
	failsAfterWrite.Store(true)
	if err := engine.Set(t.Context(), db, "b", nil); !errors.Is(err, engine.ErrUnknownOutcome) {
		t.Errorf("Set() = %v when the log cannot be read, want ErrUnknownOutcome", err)
	}
}

// A damaged version is reported until a write replaces it.
func TestReplaceDamagedVersion(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b, err := Open("etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(b, store.Options{})
	defer db.Close()
	if _, err := b.(*backend).txn(ctx, nil, put("kvsh/app/d\x00a", "garbage")); err != nil {
		t.Fatal(err)
	}
	for _, want := range []error{engine.ErrDamaged, nil} {
		if _, err := engine.Get(ctx, db, "a"); !errors.Is(err, want) {
			t.Errorf("Get() = %v, want %v", err, want)
		}
		if err := engine.Set(ctx, db, "a", nil); err != nil {
			t.Errorf("Set() = %v", err)
		}
	}
	if _, err := b.Log(ctx, 1, engine.Newest, true); err != nil {
		t.Errorf("Log() = %v", err)
	}
}

// Watch reads its previous commit again to detect a rollback. Damage there is not a rollback.
func TestWatchReportsDamagedCommit(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	opened, err := Open("etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	b := opened.(*backend)
	db := store.New(b, store.Options{})
	defer db.Close()
	storetest.Set(t, db, "a", 1)

	next, stop := iter.Pull2(db.Watch(ctx, 0))
	defer stop()
	if _, err, _ := next(); err != nil {
		t.Fatal(err)
	}

	storetest.Set(t, db, "b", 1)
	if _, err := b.txn(ctx, nil, put(b.logKey(1), "garbage")); err != nil {
		t.Fatal(err)
	}
	if _, err, _ := next(); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("Watch() yields %v, want ErrDamaged", err)
	}
}
