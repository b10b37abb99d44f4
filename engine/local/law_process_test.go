package local

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// roleEnv is an environment variable. It makes the test binary run as one of the processes of these
// tests. Its value is a name, the directory, and numbers.
const roleEnv = "KVSH_LAW_ROLE"

func TestMain(m *testing.M) {
	role := strings.Split(os.Getenv(roleEnv), ":")
	var err error
	switch role[0] {
	default:
		debug.SetGCPercent(400) // the tests allocate a lot, but keep very little
		os.Exit(m.Run())
	case "writer":
		err = roleWriter(role[1], role[2])
	case "reader":
		err = roleReader(role[1])
	case "incr":
		err = roleIncr(role[1], role[2])
	}
	if err != nil {
		fmt.Println("error", err)
		os.Exit(1)
	}
}

// startRole starts such a process. It is killed at the end of the test.
func startRole(t *testing.T, role ...string) (*exec.Cmd, io.Reader) {
	t.Helper()
	c := exec.CommandContext(t.Context(), os.Args[0])
	c.Env = append(os.Environ(), roleEnv+"="+strings.Join(role, ":"))
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, out
}

func processOptions() Options {
	o := Options{Wait: time.Hour, sizes: lawSizes}
	o.sizes.segment, o.sizes.flush, o.sizes.mergeStep, o.sizes.minHistory = 256<<10, 2<<20, 1<<20, 1<<20
	return o
}

// Transaction n of a writer sets its keys "<name>/0" to "<name>/3". Each value has n, a checksum
// and a text that depends on both. So a reader notices if only a part of a transaction is there.
func writerBody(name string, n, size int) string {
	body := strings.Repeat(fmt.Sprintf("%s.%d ", name, n), size/8+1)
	return fmt.Sprintf("%d %08x %s", n, crc32.ChecksumIEEE([]byte(body)), body)
}

// roleWriter commits until it is killed. It prints the number of each transaction after it was
// acknowledged.
func roleWriter(dir, name string) error {
	ctx := context.Background()
	db, err := Open(dir, processOptions())
	if err != nil {
		return err
	}
	defer db.Close()
	n := 0
	err = db.View(ctx, func(tx engine.Tx) error {
		e, err := tx.Get(name + "/0")
		if err == nil {
			n, err = strconv.Atoi(strings.Fields(string(e.Value))[0])
		} else if errors.Is(err, engine.ErrNotFound) {
			err = nil
		}
		return err
	})
	for err == nil {
		n++
		size := 10 << (n * 7 % 17) // up to 640 KiB, most of it in one key
		err = db.Update(ctx, func(tx engine.Tx) error {
			for i := range 4 {
				if err := tx.Set(fmt.Sprintf("%s/%d", name, i), []byte(writerBody(name, n, size/(1+3*i)))); err != nil {
					return err
				}
			}
			return nil
		})
		if err == nil {
			fmt.Println("acked", n)
		}
	}
	return err
}

// checkWriters checks the values of all writers and returns the last number of each.
func checkWriters(ctx context.Context, db *DB) (map[string]int, error) {
	numbers := make(map[string]int)
	err := db.View(ctx, func(tx engine.Tx) error {
		clear(numbers)
		count := make(map[string]int)
		for e, err := range tx.Scan(engine.Range{}) {
			if err != nil {
				return err
			}
			name, _, _ := strings.Cut(e.Key, "/")
			fields := strings.SplitN(string(e.Value), " ", 3)
			n, err := strconv.Atoi(fields[0])
			if err != nil || fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(fields[2]))) != fields[1] {
				return fmt.Errorf("key %q holds %.40q", e.Key, e.Value)
			}
			if old, ok := numbers[name]; ok && old != n {
				return fmt.Errorf("half a transaction: %q is of number %d, others of %d", e.Key, n, old)
			}
			numbers[name] = n
			count[name]++
		}
		for name, n := range count {
			if n != 4 {
				return fmt.Errorf("writer %s has %d keys, want 4", name, n)
			}
		}
		return nil
	})
	return numbers, err
}

// roleReader calls checkWriters until it is killed, with the same DB and with new ones.
func roleReader(dir string) error {
	ctx := context.Background()
	kept, err := Open(dir, Options{ReadOnly: true})
	if err != nil {
		return err
	}
	last := make(map[string]int)
	for round := 0; ; round++ {
		db := kept
		if round%3 == 2 {
			if db, err = Open(dir, Options{ReadOnly: true}); err != nil {
				return err
			}
		}
		now, err := checkWriters(ctx, db)
		if err != nil {
			return err
		}
		for name, n := range last {
			if now[name] < n {
				return fmt.Errorf("writer %s was seen at %d, now at %d", name, n, now[name])
			}
		}
		last = now
		if db != kept {
			if err := db.Close(); err != nil {
				return err
			}
		}
		if round%10 == 0 {
			fmt.Println("read", round)
		}
	}
}

// An ackLog has the numbers that the writers have printed.
type ackLog struct {
	mu     sync.Mutex
	acked  map[string]int
	errs   []string
	total  int
	reads  int
	parsed sync.WaitGroup
	acks   chan struct{} // receives a value for each acknowledged transaction
}

func newAckLog() *ackLog {
	return &ackLog{acked: make(map[string]int), acks: make(chan struct{}, 1<<20)}
}

func (a *ackLog) follow(name string, out io.Reader) {
	a.parsed.Go(func() {
		for s := bufio.NewScanner(out); s.Scan(); {
			a.mu.Lock()
			word, rest, _ := strings.Cut(s.Text(), " ")
			switch word {
			case "acked":
				a.acked[name], _ = strconv.Atoi(rest)
				a.total++
				a.acks <- struct{}{}
			case "read":
				a.reads++
			default:
				a.errs = append(a.errs, name+": "+s.Text())
			}
			a.mu.Unlock()
		}
	})
}

// If one of many writers is killed again and again, all acknowledged transactions are there, and
// none is there in part. The other processes never return an error.
func TestLawKilledWriters(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p.kv")
	if err := Create(t.Context(), dir, processOptions()); err != nil {
		t.Fatal(err)
	}
	log := newAckLog()
	writers := make(map[string]*exec.Cmd)
	start := func(name, role string) {
		c, out := startRole(t, role, dir, name)
		log.follow(name, out)
		writers[name] = c
	}
	kill := func(name string) {
		_ = writers[name].Process.Kill()
		_ = writers[name].Wait()
		delete(writers, name)
	}
	for i := range 4 {
		start(fmt.Sprint("w", i), "writer")
	}
	start("reader", "reader")
	search.Rounds(t, 3, func(t *testing.T, r *rand.Rand) {
		for range r.IntN(60) {
			<-log.acks
		}
		names := slices.Sorted(maps.Keys(writers))
		name := names[r.IntN(len(names))]
		kill(name)
		if name == "reader" {
			start(name, "reader")
		} else {
			start(name, "writer")
		}
	})
	for _, name := range slices.Sorted(maps.Keys(writers)) {
		kill(name)
	}
	log.parsed.Wait()
	for _, e := range log.errs {
		t.Error(e)
	}
	db := mustOpen(t, dir, processOptions())
	defer db.Close()
	got, err := checkWriters(t.Context(), db)
	if err != nil {
		t.Fatal(err)
	}
	for name, n := range log.acked {
		if got[name] < n {
			t.Errorf("writer %s: number %d was acknowledged, %d is there", name, n, got[name])
		}
	}
	if err := db.Update(t.Context(), func(tx engine.Tx) error { return tx.Delete("w0/0") }); err != nil {
		t.Errorf("Update afterwards: %v", err)
	}
	t.Logf("%d transactions acknowledged, %d times ten reads", log.total, log.reads)
}

func increment(db *DB) error {
	ctx := context.Background()
	err := db.Update(ctx, func(tx engine.Tx) error {
		n := 0
		e, err := tx.Get("n")
		if err == nil {
			n, err = strconv.Atoi(string(e.Value))
		}
		if err != nil && !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		return tx.Set("n", []byte(strconv.Itoa(n+1)))
	})
	return err
}

// roleIncr increments a counter. Every other time it opens and closes the database, like a command.
func roleIncr(dir, times string) error {
	n, err := strconv.Atoi(times)
	if err != nil {
		return err
	}
	o := processOptions()
	o.sizes = lawSizes
	kept, err := Open(dir, o)
	if err != nil {
		return err
	}
	for i := range n {
		db := kept
		if i%2 == 1 {
			if db, err = Open(dir, o); err != nil {
				return err
			}
		}
		err := increment(db)
		if db != kept {
			err = errors.Join(err, db.Close())
		}
		if err != nil {
			return fmt.Errorf("number %d: %w", i, err)
		}
	}
	return kept.Close()
}

func counter(t *testing.T, db *DB) string {
	t.Helper()
	var value string
	err := db.View(t.Context(), func(tx engine.Tx) error {
		e, err := tx.Get("n")
		value = string(e.Value)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// If several processes begin at the same time to increment a counter in a new database, no
// increment is lost.
func TestLawIncrements(t *testing.T) {
	const processes = 5
	dir := filepath.Join(fixture.Dir(t), "i.kv")
	search.Rounds(t, 3, func(t *testing.T, r *rand.Rand) {
		defer os.RemoveAll(dir)
		times := 1 + r.IntN(60)
		var all []*exec.Cmd
		log := newAckLog()
		for i := range processes {
			c, out := startRole(t, "incr", dir, strconv.Itoa(times))
			log.follow(fmt.Sprint("process ", i), out)
			all = append(all, c)
		}
		log.parsed.Wait()
		for i, c := range all {
			if err := c.Wait(); err != nil {
				t.Errorf("process %d: %v %v", i, err, log.errs)
			}
		}
		db := mustOpen(t, dir, Options{MustExist: true, sizes: lawSizes})
		defer db.Close()
		if got, want := counter(t, db), strconv.Itoa(processes*times); got != want {
			t.Errorf("the counter is at %s, want %s", got, want)
		}
	})
}

// Two DBs of one process see each other's commits at once.
func TestLawAlternatingHandles(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "h.kv")
	o := Options{sizes: lawSizes}
	dbs := []*DB{mustOpen(t, dir, o), mustOpen(t, dir, o)}
	defer dbs[0].Close()
	defer dbs[1].Close()
	for i := range 200 {
		if err := increment(dbs[i%2]); err != nil {
			t.Fatalf("number %d: %v", i, err)
		}
		if got, want := counter(t, dbs[(i+1)%2]), strconv.Itoa(i+1); got != want {
			t.Fatalf("after number %d the other DB reads %s, want %s", i, got, want)
		}
	}
}

// If many commands open the database, commit and close it, the number of files does not grow with
// the number of commits.
func TestLawManyCommits(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "c.kv")
	o := Options{sizes: lawSizes}
	o.sizes.minHistory = 64 << 10
	o.Now = fixture.NewClock().Now
	most := make(map[string]int)
	commits := 0
	for n := range search.Steps(t, 500) {
		commits++
		db := mustOpen(t, dir, o)
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey(fmt.Sprintf("k%d", n%3000)): {Value: fmt.Sprint("value ", n)}})
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		if n%50 == 0 {
			for _, sub := range []string{log.Dir, table.Dir, log.HistoryDir} {
				entries, err := os.ReadDir(filepath.Join(dir, sub))
				if err != nil {
					t.Fatal(err)
				}
				most[sub] = max(most[sub], len(entries))
			}
		}
	}
	t.Logf("%d commits, most files %v", commits, most)
	// These limits allow a tail of twice the size at which it is flushed, a few runs in each tier,
	// and the history that is kept because of the live data, one segment per file.
	for sub, limit := range map[string]int{log.Dir: 12, table.Dir: 200, log.HistoryDir: 1000} {
		if most[sub] > limit {
			t.Errorf("%s/ had %d files, want at most %d", sub, most[sub], limit)
		}
	}
}
