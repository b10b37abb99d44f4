package etcd

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
)

const (
	// Fields of StatusResponse. The size of the file is of no use, because it never shrinks by
	// itself, and etcd reuses its free pages.
	statusInUse = 9
	statusQuota = 12 // since etcd 3.6

	// minGauged is the use in bytes below which it is not worth downloading the metrics.
	minGauged = 4 << 20

	maxMetricsSize = 4 << 20
)

// Space implements store.Gauge. It asks one machine once. It does not use call, because the revision
// in a status may lag, which check would take for lost transactions.
func (c *client) Space(ctx context.Context) (used, quota int64) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	host := c.host()
	r, err := c.open(ctx, host, "Maintenance/Status", nil)
	if err != nil {
		return 0, 0
	}
	defer r.Body.Close()
	status, err := readMessage(ctx, r)
	if err != nil { // etcd may tell its status only to root
		return c.spaceInMetrics(ctx, host)
	}
	used, quota = int64(status.get(statusInUse).number), int64(status.get(statusQuota).number)
	if quota > 0 || used < minGauged {
		return used, quota
	}
	if c.quota.Load() == 0 {
		_, quota = c.spaceInMetrics(ctx, host)
		c.quota.Store(quota)
	}
	return used, c.quota.Load()
}

// spaceInMetrics is Space by way of the metrics for Prometheus, which need no login.
func (c *client) spaceInMetrics(ctx context.Context, host string) (used, quota int64) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.scheme+"://"+host+"/metrics", nil)
	if err != nil {
		return 0, 0
	}
	// The client's own connections use HTTP/2, which etcd may take for gRPC.
	transport := &http.Transport{TLSClientConfig: c.secure.Clone(), DisableKeepAlives: true}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return 0, 0
	}
	defer answer.Body.Close()
	for lines := bufio.NewScanner(io.LimitReader(answer.Body, maxMetricsSize)); lines.Scan(); {
		name, text, _ := strings.Cut(lines.Text(), " ")
		value, _ := strconv.ParseFloat(text, 64)
		switch name {
		case "etcd_mvcc_db_total_size_in_use_in_bytes":
			used = int64(value)
		case "etcd_server_quota_backend_bytes":
			quota = int64(value)
		}
	}
	return used, quota
}
