package server

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"kvsh/engine"
	"kvsh/format/redis"
)

// infoSections are the sections of INFO, in order. They have the fields that clients check when they connect, and those that
// redis-cli --stat shows.
var infoSections = []struct {
	name   string
	fields func(*conn) string
}{
	{"Server", func(*conn) string { return "redis_version:" + version + "\r\nredis_mode:standalone\r\n" }},
	{"Clients", (*conn).clientsInfo},
	{"Memory", memoryInfo},
	{"Persistence", func(*conn) string { return "loading:0\r\n" }},
	{"Stats", (*conn).statsInfo},
	{"Replication", func(*conn) string { return "role:master\r\nconnected_slaves:0\r\n" }},
	{"Keyspace", (*conn).keyspaceInfo},
}

// info implements INFO [section ...].
func (c *conn) info(r *request) error {
	isNamed := func(name string) bool {
		return slices.ContainsFunc(r.words[1:], func(word []byte) bool { return strings.EqualFold(string(word), name) })
	}
	wantsAll := len(r.words) == 1 || isNamed("default") || isNamed("all") || isNamed("everything")

	var sections []string
	for _, section := range infoSections {
		if wantsAll || isNamed(section.name) {
			sections = append(sections, "# "+section.name+"\r\n"+section.fields(c))
		}
	}
	c.out.Text(strings.Join(sections, "\r\n"))
	return nil
}

func (c *conn) clientsInfo() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprintf("connected_clients:%d\r\nblocked_clients:0\r\n", len(c.clients))
}

// memoryInfo reports the memory of this process. It does not include the data, which is on the disk.
func memoryInfo(*conn) string {
	// Importing runtime/metrics would build its descriptions at the start of every kvsh command.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return fmt.Sprintf("used_memory:%d\r\n", stats.Sys-stats.HeapReleased)
}

func (c *conn) statsInfo() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprintf("total_connections_received:%d\r\ntotal_commands_processed:%d\r\n", c.lastID, c.commands.Load())
}

const (
	// slowCount is the duration beyond which a count of all keys is cached. Many clients send INFO
	// whenever they connect, and each count scans all databases.
	slowCount = 50 * time.Millisecond

	// A slow count stays cached for countReuseFactor times as long as it took.
	countReuseFactor = 10
)

// A keyspaceCache holds the text of the Keyspace section after a slow count.
type keyspaceCache struct {
	sync.Mutex
	text       string
	validUntil time.Time
}

// keyspaceInfo returns a line for each database that has keys. If the store cannot be read, it returns nothing, because
// clients would take an error of INFO to mean that the server is down.
func (c *conn) keyspaceInfo() string {
	cache := &c.keyspace
	cache.Lock()
	defer cache.Unlock()
	start := time.Now()
	if start.Before(cache.validUntil) {
		return cache.text
	}

	var text strings.Builder
	for db := range databases {
		line, err := c.countKeys(db)
		if err != nil {
			return ""
		}
		text.WriteString(line)
	}

	took := time.Since(start)
	if took > slowCount {
		cache.text, cache.validUntil = text.String(), time.Now().Add(countReuseFactor*took)
	}
	return text.String()
}

// countKeys returns the line of INFO for a database, or "" if it is empty.
func (c *conn) countKeys(db int) (string, error) {
	tx, err := c.family(db)
	if err != nil {
		return "", err
	}

	var keys, expiring int64
	var totalTTL float64 // in milliseconds
	for e, err := range tx.Scan(engine.Range{KeysOnly: true, Borrow: true}) {
		if err != nil {
			return "", err
		}
		keys++
		if !e.Expires.IsZero() {
			expiring++
			totalTTL += float64(e.Expires.UnixMilli() - tx.Now().UnixMilli())
		}
	}

	if keys == 0 {
		return "", nil
	}
	return fmt.Sprintf("db%d:keys=%d,expires=%d,avg_ttl=%.0f\r\n", db, keys, expiring, totalTTL/float64(max(expiring, 1))), nil
}

// memoryUsage implements MEMORY USAGE key [SAMPLES count]. It replies with the size of the key and
// its value, without old versions. SAMPLES is ignored.
func (c *conn) memoryUsage(r *request) error {
	if !strings.EqualFold(string(r.words[1]), "USAGE") || len(r.words) < 3 {
		return redis.Error("ERR only MEMORY USAGE key is supported")
	}
	hasSamples := len(r.words) == 5 && strings.EqualFold(string(r.words[3]), "SAMPLES")
	if len(r.words) > 3 && !hasSamples {
		return redis.ErrSyntax
	}

	e, err := c.entry(c.db, r.words[2])
	switch {
	case err != nil:
		return err
	case e.Key == "": // The key does not exist.
		c.out.Null()
	default:
		c.out.Int(int64(len(e.Key) + e.Size))
	}
	return nil
}
