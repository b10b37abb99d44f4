package etcd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"kvsh/engine/remote/store"
)

// Releases of etcd differ in what their status tells, and to whom.
func TestSpace(t *testing.T) {
	defer func(d time.Duration) { answerTime = d }(answerTime)
	answerTime = time.Minute
	const metrics = "# TYPE etcd_server_quota_backend_bytes gauge\netcd_mvcc_db_total_size_in_use_in_bytes 7e+06\n" +
		"etcd_server_quota_backend_bytes 2.147483648e+09\n"
	inUse := message(nil).number(3, 9e6).number(9, 6e6) // dbSize and dbSizeInUse
	for name, c := range map[string]struct {
		status      message // nil: permission denied
		metrics     string
		used, quota int64
	}{
		"quota in the status":  {slices.Clone(inUse).number(12, 8e6), metrics, 6e6, 8e6},
		"quota in the metrics": {inUse, metrics, 6e6, 2 << 30},
		"status only for root": {nil, metrics, 7e6, 2 << 30},
		"no metrics":           {inUse, "404 page not found\n", 6e6, 0},
	} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/metrics":
				_, _ = io.WriteString(w, c.metrics)
			case c.status == nil:
				w.Header().Set("Grpc-Status", "7")
			default:
				_, _ = w.Write(append([]byte{0, 0, 0, 0, byte(len(c.status))}, c.status...))
			}
		}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetHTTP1(true)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
		client := newClient(&store.Address{Hosts: []string{server.Listener.Addr().String()}}, store.Connection{}, nil)
		if used, quota := client.Space(t.Context()); used != c.used || quota != c.quota {
			t.Errorf("%s: Space() = %d, %d, want %d, %d", name, used, quota, c.used, c.quota)
		}
		client.Close()
		server.Close()
	}
}
