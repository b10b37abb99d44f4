package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/prefetch"
	"kvsh/scripts/storetest"
	"kvsh/scripts/testenv"
)

// A cost is an upper bound on the round trips and on the traffic in both directions.
type cost struct{ trips, kilobytes int }

// A meteredServer is a server behind a relay that counts.
type meteredServer struct {
	*testing.T
	relay *storetest.Relay
	url   string
}

func onEachMeteredServer(t *testing.T, test func(meteredServer)) {
	onEachServer(t, func(t *testing.T, server string) {
		scheme, host, _ := strings.Cut(server, "://")
		relay := storetest.NewRelay(t, host)
		test(meteredServer{t, relay, scheme + "://" + relay.Addr + "/app"})
	})
}

// within checks the cost of run. The relay cannot tell the round trips of etcd from the other frames of HTTP/2.
func (m meteredServer) within(limit cost, what string, run func()) {
	m.Helper()
	trips, size := m.relay.Trips(), m.relay.Bytes()
	run()
	got := cost{m.relay.Trips() - trips, (m.relay.Bytes() - size) / 1000}
	hasTooManyTrips := strings.HasPrefix(m.url, "redis") && got.trips > limit.trips
	if hasTooManyTrips || got.kilobytes > limit.kilobytes {
		m.Errorf("%.60s costs %+v, want at most %+v", what, got, limit)
	}
}

// prints checks the cost of a command, and that its output contains a text n times.
func (m meteredServer) prints(limit cost, line, text string, n int) {
	m.Helper()
	m.within(limit, line, func() {
		out, err := runKvsh("", append([]string{m.url}, strings.Fields(line)...)...)
		if got := strings.Count(out, text); got != n {
			m.Errorf("%.60s = %v, and prints %q %d times, want %d:\n%.500s", line, err, text, got, n, out)
		}
	})
}

func (m meteredServer) load(prefix string, n, size, batch int) {
	rows := numberedText(`{"key":"`+prefix+`%d","value":"`+strings.Repeat("x", size)+"\"}\n", n)
	mustRunKvsh(m.T, rows, m.url, "import", "--batch", fmt.Sprint(batch))
}

func TestCostOfCountAndDiff(t *testing.T) {
	onEachMeteredServer(t, func(m meteredServer) {
		m.load("done:", 2000, 1, 1000)
		mustRunKvsh(m.T, strings.Repeat("del -y -n 1000 --prefix done:\n", 2), m.url)
		m.load("row:", 3000, 100, 1000)
		mustRunKvsh(m.T, "set row:6 new\nset row:7 new", m.url)
		m.prints(cost{4, 20}, "count", "3000\n", 1)
		m.prints(cost{4, 20}, "count --prefix row:1", "1111\n", 1)
		m.prints(cost{16, 50}, "diff", "row:", 1)
		m.prints(cost{8, 400}, "log 5 -m pretty", "row:", 1000)
	})
}

// On a server that has never been synced, diff does not download the last transaction just to see
// whether sync has written it.
func TestCostOfDiffAfterLargeCommit(t *testing.T) {
	onEachMeteredServer(t, func(m meteredServer) {
		mustRunKvsh(m.T, "", m.url, "set", "a", "1")
		m.load("row:", 1000, 500, 1000)
		limit := cost{16, 50}
		if strings.HasPrefix(m.url, "etcd") {
			limit.kilobytes += 550 // There, the comparison itself reads the transaction once.
		}
		m.prints(limit, "diff --since 1 --prefix a", `"a"`, 1)
	})
}

func TestCostOfThePast(t *testing.T) {
	onEachMeteredServer(t, func(m meteredServer) {
		for round := range 20 {
			mustRunKvsh(m.T, numberedText(fmt.Sprintf("set -M why%d s%%d '{\"n\":%[1]d}'\n", round), 20), m.url)
		}
		const wholeLog = 150 // kilobytes
		m.prints(cost{12, wholeLog}, "get --at 40"+numberedText(" s%d", 20), `{"n":1}`, 20)
		m.prints(cost{12, wholeLog}, "get --at 40 s3", `{"n":1}`, 1)
		m.prints(cost{20, wholeLog}, "history s3", "why7", 1)
		m.prints(cost{20, wholeLog}, "log -m pretty", " n  6 ", 20)
		m.prints(cost{10, wholeLog}, "log -f 1..400 -m pretty", " n  6 ", 20)
		m.prints(cost{40, wholeLog}, "log -F n", "\t6\n", 20)
	})
}

// A window of the log that reaches back into a large import is not downloaded. etcd has begun to send it by then.
func TestCostOfThePastAfterAnImport(t *testing.T) {
	relay := startCountedRedis(t)
	m := meteredServer{t, relay, "redis://" + relay.Addr + "/app"}
	m.load("row:", 2000, 1000, 500)
	mustRunKvsh(t, strings.Repeat("incr hits\n", 30), m.url)
	m.prints(cost{25, 60}, "history hits", "\tset\t", 30)
}

// If the transactions between two versions cost more than a round trip, they are not read.
func TestCostOfThePastBesideLargeValues(t *testing.T) {
	onEachMeteredServer(t, func(m meteredServer) {
		db := openStore(m.T, m.url)
		for round := range 30 {
			storetest.Set(m.T, db, "small", round)
			for range 3 {
				storetest.Set(m.T, db, "large", strings.Repeat("x", 50_000))
			}
		}
		m.prints(cost{40, 3000}, "get --at 5 small", "1", 1) // The log has 9,000 kilobytes.
	})
}

func TestCostOfSecrets(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	onEachMeteredServer(t, func(m meteredServer) {
		mustRunKvsh(m.T, "set K7 plain", m.url)
		for _, want := range []string{"99 added, 1 changed", "100 same"} {
			m.within(cost{20, 600}, "import --secret", func() {
				out := mustRunKvsh(m.T, numberedText(`{"key":"K%d","value":"hidden"}`+"\n", 100), m.url, "import", "--secret")
				isChanged := want != "100 same"
				if !strings.Contains(out, want) || strings.Contains(out, `still has "K7" with other values`) != isChanged {
					m.Errorf("import prints %q, want %q, and a warning about K7 only if its secret is new", out, want)
				}
			})
		}
	})
}

func TestCostOfServe(t *testing.T) {
	testenv.Need(t, "redis-cli")
	onEachMeteredServer(t, func(m meteredServer) {
		keys := numberedText(" k%d", 200)
		mustRunKvsh(m.T, "set a 1", m.url)
		for _, c := range [][2]string{{"mset" + numberedText(" k%d v%[1]d", 200), "OK"}, {"mget" + keys, "v199"}, {"del" + keys, "200"}} {
			m.within(cost{12, 200}, c[0], func() {
				out := mustRunKvsh(m.T, "", "-q", m.url, "serve", "--", "sh", "-c", "redis-cli -p $REDIS_PORT "+c[0])
				if !strings.HasSuffix(out, c[1]+"\n") {
					m.Errorf("%.20s prints %q, want %q", c[0], out, c[1])
				}
			})
		}
	})
}

func TestCostOfExpiredKeys(t *testing.T) {
	onEachMeteredServer(t, func(m meteredServer) {
		now := time.Now().Add(-time.Hour)
		err := openWithClock(m.T, m.url, &now).Update(m.Context(), func(tx engine.Tx) error {
			err := tx.Set("last", nil)
			for _, key := range storetest.Keys("auth:", 300) {
				err = errors.Join(err, tx.SetExpiring(key, nil, now.Add(time.Minute)))
			}
			return err
		})
		if err != nil {
			m.Fatal(err)
		}
		m.prints(cost{12, 80}, "list -n 1", "last", 1)
	})
}

// The keys of a Prefetch are fetched a few megabytes at a time, also if small values come first.
func TestCostOfPrefetching(t *testing.T) {
	onEachMeteredServer(t, func(m meteredServer) {
		m.load("a", 120, 1, 1000)
		m.load("b", 1000, 30_000, 20)
		keys := append(storetest.Keys("a", 120), storetest.Keys("b", 1000)...)
		err := openStore(m.T, m.url).View(m.Context(), func(tx engine.Tx) error {
			prefetch.Keys(tx, keys)
			before := m.relay.Bytes()
			m.within(cost{30, 45_000}, "the reads", func() {
				for _, key := range keys {
					if e, err := tx.Get(key); err != nil || (e.Size == 1) != (key[0] == 'a') {
						m.Fatalf("Get(%q) = %d bytes, %v", key, e.Size, err)
					}
				}
			})
			if left := m.relay.Bytes() - before; left < 15e6 {
				m.Errorf("Prefetch has left %d bytes to the reads, want at least half of the values", left)
			}
			return nil
		})
		if err != nil {
			m.Fatal(err)
		}
	})
}
