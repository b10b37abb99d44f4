package etcd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/storetest"
)

// An agedBackend treats every transaction as old enough for an early turn, but not as starving.
type agedBackend struct{ *backend }

func (b agedBackend) Commit(ctx context.Context, t *store.Transaction) (store.Answer, error) {
	t.Begin = time.Now().Add(-300 * time.Millisecond)
	return b.backend.Commit(ctx, t)
}

// After three lost tries, a write gets a turn. The next early turn has to wait for the gap.
func TestEarlyTurnOnEtcd(t *testing.T) {
	t.Parallel()
	hosts := etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	opened, err := Open("etcd://"+hosts+"/app", store.Connection{Wait: storetest.Limit})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	b, rival := opened.(*backend), open(t, hosts, "app", store.Options{})
	readHead := func() *head {
		var h head
		_, err := b.txn(t.Context(), nil, b.readHead(&h))
		if err != nil {
			t.Fatal(err)
		}
		return &h
	}
	losses := 0
	err = store.New(agedBackend{b}, store.Options{}).Update(t.Context(), func(tx engine.Tx) error {
		err := storetest.Replace(tx, "a")
		if readHead().turnHolder == "" && losses < 10 {
			losses++
			storetest.Set(t, rival, "a", 1)
		}
		return err
	})
	if allowsEarlyTurn := readHead().allowsEarlyTurn(); err != nil || losses > 3 || allowsEarlyTurn {
		t.Errorf("Update() = %v after %d losses, and allowsEarlyTurn() = %v, want 3 losses and false", err, losses, allowsEarlyTurn)
	}
}

// A garbler empties the answer to each request that contains a text.
type garbler struct {
	http.RoundTripper
	text string
}

func (g garbler) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	answer, err := g.RoundTripper.RoundTrip(r)
	if err != nil || !bytes.Contains(body, []byte(g.text)) {
		return answer, err
	}
	defer answer.Body.Close()
	whole, err := readMessage(r.Context(), answer)
	header := message(nil).message(1, whole.get(1).bytes)
	answer.Body = io.NopCloser(strings.NewReader(string([]byte{0, 0, 0, 0, byte(len(header))}) + string(header)))
	return answer, err
}

func TestSenselessAnswerToACommit(t *testing.T) {
	db, m := openMetered(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts())
	m.RoundTripper = garbler{m.RoundTripper, "payload"}
	if err := engine.Set(t.Context(), db, "a", []byte("payload")); !errors.Is(err, engine.ErrUnknownOutcome) {
		t.Errorf("Set() = %v, want ErrUnknownOutcome", err)
	}
}
