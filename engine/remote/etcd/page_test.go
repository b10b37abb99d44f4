package etcd

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/engine/remote/transfer"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/storetest"
	"kvsh/scripts/testenv"
)

// A downloadMeter records how many bytes a client has read of each answer. The requests must come one by one.
type downloadMeter struct {
	http.RoundTripper
	io.ReadCloser // the body of the latest answer
	sizes         []int
}

func (m *downloadMeter) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := m.RoundTripper.RoundTrip(r)
	if err == nil {
		m.ReadCloser, m.sizes = answer.Body, append(m.sizes, 0)
		answer.Body = m
	}
	return answer, err
}

func (m *downloadMeter) Read(p []byte) (int, error) {
	n, err := m.ReadCloser.Read(p)
	m.sizes[len(m.sizes)-1] += n
	return n, err
}

// Large values that follow small ones do not come in one huge answer, and the small ones still come in few.
func TestPagesAreLimitedInBytes(t *testing.T) {
	const small, large = 1200, 100
	testenv.Widen(t, &answerTime) // A slow answer would cause a second request.
	ctx, hosts := t.Context(), etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	writer := open(t, hosts, "app", store.Options{})
	for _, key := range storetest.Keys("a", small) {
		storetest.Set(t, writer, key, 1)
	}
	for _, key := range storetest.Keys("b", large) {
		if err := engine.Set(ctx, writer, key, make([]byte, 120_000)); err != nil {
			t.Fatal(err)
		}
	}

	readLog := func(db *store.Store) (n int, err error) {
		err = db.EachCommit(ctx, 0, small+large, func(engine.Commit, []transfer.Change) error { n++; return nil })
		return n, err
	}
	readKeys := func(db *store.Store) (n int, err error) {
		for _, entryErr := range db.Entries(ctx, small+large) {
			n, err = n+1, errors.Join(err, entryErr)
		}
		return n, err
	}
	for name, read := range map[string]func(*store.Store) (int, error){"EachCommit": readLog, "Entries": readKeys} {
		b, err := Open("etcd://"+hosts+"/app", store.Connection{Wait: storetest.Limit})
		if err != nil {
			t.Fatal(err)
		}
		m := &downloadMeter{RoundTripper: newTransport(nil)}
		b.(*backend).newTransport = func(*tls.Config) http.RoundTripper { return m }
		b.(*backend).connectAgain()
		db := store.New(b, store.Options{})
		n, err := read(db)
		db.Close()
		if n != small+large || err != nil {
			t.Errorf("%s() yields %d, %v, want %d", name, n, err, small+large)
		}
		if len(m.sizes) > 30 || slices.Max(m.sizes) > maxPageSize {
			t.Errorf("%s() reads answers of %v bytes, want at most 30 of at most %d", name, m.sizes, maxPageSize)
		}
	}
}
