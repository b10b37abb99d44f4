package etcd

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"kvsh/engine/remote/store"
)

// The metrics and the date are read with HTTP/1, also after the client has used HTTP/2.
func TestPlainRequestsOverTLS(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 {
			fmt.Fprint(w, "etcd_mvcc_db_total_size_in_use_in_bytes 70\netcd_server_quota_backend_bytes 100\n")
		}
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	host := server.Listener.Addr().String()
	c := newClient(&store.Address{Hosts: []string{host}}, store.Connection{}, &tls.Config{RootCAs: roots})
	c.Space(t.Context()) // begins with a call over HTTP/2
	if used, quota := c.spaceInMetrics(t.Context(), host); used != 70 || quota != 100 {
		t.Errorf("spaceInMetrics = %d, %d, want 70, 100", used, quota)
	}
	if _, err := c.serverTime(); err != nil {
		t.Errorf("serverTime() = %v", err)
	}
}
