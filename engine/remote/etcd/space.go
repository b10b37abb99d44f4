package etcd

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// Once etcd's data reaches its quota, etcd refuses the writes of every application. This file
// measures how full it is, so that the store can warn in time. The figures come from the gRPC
// method Maintenance/Status if possible, and otherwise from etcd's Prometheus metrics.

const (
	// These are field numbers of StatusResponse. Its field for the size of the file is of no use,
	// because the file never shrinks by itself, and etcd reuses its free pages.
	statusInUse = 9
	statusQuota = 12 // since etcd 3.6

	// While fewer than minGauged bytes are in use, Space does not download the metrics just to
	// learn the quota.
	minGauged = 4 << 20

	// maxMetricsSize is how many bytes of the metrics are read at most.
	maxMetricsSize = 4 << 20
)

// Space implements store.Gauge. It returns the bytes in use and the quota, or 0 for a figure that
// is unknown. It asks one machine, and does not retry.
//
// It does not use client.call, because the revision in a status may lag behind, and updateCluster
// would conclude that etcd has lost transactions.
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
	if err != nil {
		// etcd may allow only the user root to ask for the status.
		return c.spaceInMetrics(ctx, host)
	}

	used, quota = int64(status.get(statusInUse).number), int64(status.get(statusQuota).number)
	if quota > 0 || used < minGauged {
		return used, quota
	}

	// Before etcd 3.6, only the metrics show the quota. Cache it, to download them only once.
	if c.quota.Load() == 0 {
		_, quota = c.spaceInMetrics(ctx, host)
		c.quota.Store(quota)
	}
	return used, c.quota.Load()
}

// spaceInMetrics returns the figures of Space from the Prometheus metrics, which need no login.
func (c *client) spaceInMetrics(ctx context.Context, host string) (used, quota int64) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.scheme+"://"+host+"/metrics", nil)
	if err != nil {
		return 0, 0
	}

	// Use a separate HTTP/1 connection. The client's own connections use HTTP/2, which etcd may
	// take for gRPC.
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
