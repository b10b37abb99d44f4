package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/remote/etcd"
	"kvsh/engine/remote/redis"
	"kvsh/engine/remote/store"
)

// serverHooks let a test act between the calls that a command makes to a real server, and count those calls.
type serverHooks struct {
	beforeRead, beforeCommit func()           // may be nil
	now                      func() time.Time // nil: the real clock

	calls, commits int
	logBytes       int // of the values that were read from the log
}

func (h *serverHooks) call(hook func()) {
	h.calls++
	if hook != nil {
		hook()
	}
}

// run runs a command in this process, with the hooks on all its servers, and returns its output.
func (h *serverHooks) run(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	dbconn.OpenURL = h.open
	defer func() { dbconn.OpenURL = nil }()
	var out, errs strings.Builder
	home := t.TempDir()
	lookupEnv := func(name string) (string, bool) {
		value, ok := map[string]string{"HOME": home}[name]
		return value, ok
	}
	streams := terminal.Streams{In: strings.NewReader(stdin), Out: &out, Err: &errs, LookupEnv: lookupEnv}
	if status := cmd.Run(t.Context(), append([]string{"-q", "-y"}, args...), streams); status != 0 {
		t.Fatalf("kvsh %q: status %d: %s", args, status, &errs)
	}
	return out.String()
}

func (h *serverHooks) open(key dbconn.OpenKey, missing error, notify func(engine.Notice)) (engine.Store, error) {
	connect := redis.Open
	if strings.HasPrefix(key.Path, "etcd") {
		connect = etcd.Open
	}
	b, err := connect(key.Path, store.Connection{Wait: key.Wait})
	if err != nil {
		return nil, err
	}
	return store.New(store.Guarded(hookedBackend{b, h}), store.Options{Missing: missing, Notice: notify, Now: h.now}), nil
}

type hookedBackend struct {
	store.Backend
	*serverHooks
}

func (b hookedBackend) Head(ctx context.Context) (store.Head, error) {
	b.call(b.beforeRead)
	return b.Backend.Head(ctx)
}

func (b hookedBackend) Read(ctx context.Context, keys []string, need store.Need) (store.Head, []engine.Entry, error) {
	b.call(b.beforeRead)
	return b.Backend.Read(ctx, keys, need)
}

func (b hookedBackend) Scan(ctx context.Context, s store.Scan) (store.Page, error) {
	b.call(b.beforeRead)
	return b.Backend.Scan(ctx, s)
}

func (b hookedBackend) Commit(ctx context.Context, t *store.Transaction) (store.Answer, error) {
	b.commits++
	b.call(b.beforeCommit)
	return b.Backend.Commit(ctx, t)
}

func (b hookedBackend) Log(ctx context.Context, from, to engine.Rev, changes bool) ([]store.Record, error) {
	b.calls++
	records, err := b.Backend.Log(ctx, from, to, changes)
	for _, r := range records {
		for _, c := range r.Changes {
			b.logBytes += len(c.Old.Value) + len(c.New.Value)
		}
	}
	return records, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
