//go:build linux

package blackbox

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kvsh/scripts/search"
)

const (
	besideWriters = 3
	besideKills   = 50 // at most; then a new database, so that reading all of it stays cheap
)

// A beside is a database that writers, a reader and a watch keep open while other
// processes that work on it are killed.
type beside struct {
	db   db
	r    *rand.Rand               // of the victims
	took map[string]time.Duration // about how long each victim runs, by name
	stop chan struct{}
	wg   sync.WaitGroup

	// epoch is odd while a restore or repair may replace the database. homes holds the
	// directory of each even epoch.
	epoch atomic.Int64
	homes []db

	mu    sync.Mutex
	acks  []besideAck           // in the order in which they came
	floor [besideWriters]newest // what a read that begins now must find

	groups map[string]int // prefix of the keys that a victim writes together, and how many
	acked  int            // acks when the newest snapshot was begun
	saved  map[db]int     // the same of the snapshot that replaced a directory

	damaged map[db]bool // directories that a repair replaced
}

// A besideAck is an acknowledged write. The epochs before and after it tell in
// which directory it is.
type besideAck struct {
	writer, n, rev int
	from, to       int64
}

func (a besideAck) key() string { return fmt.Sprintf("w/%d/%d", a.writer, a.n) }

// A newest is the number of a writer's newest acknowledged write in an epoch.
type newest struct {
	epoch int64
	n     int
}

// goesOn reports whether a survivor may have ended: only if the database was
// replaced since the epoch of its last answered question, and it says so.
func (b *beside) goesOn(t *testing.T, who string, p *pipe, err error, since int64) bool {
	err = errors.Join(err, p.wait())
	if now := b.epoch.Load(); (now != since || now%2 == 1) && strings.Contains(err.Error(), "replaced") {
		return true
	}
	t.Errorf("%s: %v", who, err)
	return false
}

// write sends transactions of two keys, one after the other.
func (b *beside) write(t *testing.T, id int, r *rand.Rand) {
	since, last := b.epoch.Load(), 0
	p := b.db.open(t, "--wait", "1h")
	for n := 1; ; n++ {
		select {
		case <-b.stop:
			if err := p.wait(); err != nil {
				t.Errorf("writer %d: %v", id, err)
			}
			return
		default:
		}
		a := besideAck{writer: id, n: n, from: b.epoch.Load()}
		size := int(math.Exp(r.Float64() * math.Log(64<<10)))
		answer, err := p.ask(fmt.Sprintf("mset --rev %s %s c/%d %d\n", a.key(), text(r, size), id, n))
		if err != nil {
			if !b.goesOn(t, fmt.Sprintf("writer %d", id), p, err, since) {
				return
			}
			since = b.epoch.Load()
			p = b.db.open(t, "--wait", "1h")
			continue
		}
		if a.rev, err = strconv.Atoi(answer); err != nil || a.rev <= last {
			t.Errorf("writer %d: answer %q after revision %d", id, short(answer), last)
			return
		}
		a.to = b.epoch.Load()
		since, last = a.from, a.rev
		b.mu.Lock()
		b.acks = append(b.acks, a)
		b.floor[id] = newest{a.to, n}
		if a.from != a.to {
			b.floor[id] = newest{-1, 0} // nobody knows where it went
		}
		b.mu.Unlock()
	}
}

// read reads the counters of all writers. They never go back, and are never older
// than what was acknowledged before.
func (b *beside) read(t *testing.T) {
	line := "get --default 0"
	for id := range besideWriters {
		line += fmt.Sprintf(" c/%d", id)
	}
	since := b.epoch.Load()
	p := b.db.open(t)
	var before [besideWriters]newest
	for {
		select {
		case <-b.stop:
			if err := p.wait(); err != nil {
				t.Errorf("the reader: %v", err)
			}
			return
		default:
		}
		epoch := b.epoch.Load()
		b.mu.Lock()
		floor := b.floor
		b.mu.Unlock()
		var got [besideWriters]int
		answer, err := p.ask(line + "\n")
		for id := range got {
			if id > 0 && err == nil {
				answer, err = p.out.ReadString('\n')
			}
			if err == nil {
				got[id], err = strconv.Atoi(strings.TrimSuffix(answer, "\n"))
			}
		}
		if err != nil {
			if !b.goesOn(t, "the reader", p, err, since) {
				return
			}
			since = b.epoch.Load()
			p = b.db.open(t)
			continue
		}
		since = epoch
		if b.epoch.Load() != epoch || epoch%2 == 1 {
			continue
		}
		for id, n := range got {
			for _, want := range []newest{floor[id], before[id]} {
				if want.epoch == epoch && n < want.n {
					t.Errorf("the reader: writer %d is at %d, after %d", id, n, want.n)
				}
			}
			before[id] = newest{epoch, n}
		}
	}
}

// besideVictims are the commands that are killed. Each prepares what it needs.
var besideVictims = []struct {
	name    string
	prepare func(b *beside, t *testing.T, k int) (c *exec.Cmd, stdin string)
}{
	{"set", func(b *beside, t *testing.T, k int) (*exec.Cmd, string) {
		b.groups[fmt.Sprintf("v/%d", k)] = 2
		value := text(b.r, 1+b.r.IntN(50_000))
		return b.db.command(t.Context(), "mset", fmt.Sprintf("v/%d/1", k), value, fmt.Sprintf("v/%d/2", k), value), ""
	}},
	{"import", func(b *beside, t *testing.T, k int) (*exec.Cmd, string) {
		const rows = 200
		b.groups[fmt.Sprintf("v/%d", k)] = rows
		value := text(b.r, int(math.Exp(b.r.Float64()*math.Log(20_000))))
		var in strings.Builder
		for i := range rows {
			fmt.Fprintf(&in, "v/%d/%d\t%s\n", k, i, value)
		}
		return b.db.command(t.Context(), "import", "--format", "tsv"), in.String()
	}},
	{"compact", func(b *beside, t *testing.T, _ int) (*exec.Cmd, string) {
		return b.db.command(t.Context(), "compact", "--keep", []string{"0s", "1s", "1h"}[b.r.IntN(3)]), ""
	}},
	{"config", func(b *beside, t *testing.T, _ int) (*exec.Cmd, string) {
		return b.db.command(t.Context(), "config", "fsync", []string{"always", "interval", "interval", "never"}[b.r.IntN(4)]), ""
	}},
	{"snapshot save", func(b *beside, t *testing.T, k int) (*exec.Cmd, string) {
		return b.db.command(t.Context(), "snapshot", "save", b.snapshot(k)), ""
	}},
	{"restore", func(b *beside, t *testing.T, k int) (*exec.Cmd, string) {
		b.mu.Lock()
		b.acked = len(b.acks)
		b.mu.Unlock()
		b.db.must(t, "", "snapshot", "save", b.snapshot(k))
		return b.db.command(t.Context(), "-y", "restore", b.snapshot(k), "--replace"), ""
	}},
	{"repair", func(b *beside, t *testing.T, _ int) (*exec.Cmd, string) {
		b.damage(t)
		b.mu.Lock()
		b.acked = len(b.acks)
		b.mu.Unlock()
		return b.db.command(t.Context(), "-y", "repair", "--apply"), ""
	}},
	{"undo", func(b *beside, t *testing.T, k int) (*exec.Cmd, string) {
		b.groups[fmt.Sprintf("v/%d", k)] = 2
		rev := b.db.must(t, "", "mset", "--rev", fmt.Sprintf("v/%d/1", k), "a", fmt.Sprintf("v/%d/2", k), "b")
		return b.db.command(t.Context(), "undo", "--rev", strings.TrimSpace(rev)), ""
	}},
	{"forget", func(b *beside, t *testing.T, _ int) (*exec.Cmd, string) {
		b.db.must(t, "", "set", "secret", "x")
		return b.db.command(t.Context(), "-y", "forget", "secret"), ""
	}},
	{"lock", func(b *beside, t *testing.T, _ int) (*exec.Cmd, string) {
		return b.db.command(t.Context(), "lock", "held", "--", "true"), "" // the one before it may have been killed
	}},
	{"edit", func(b *beside, t *testing.T, _ int) (*exec.Cmd, string) {
		c := b.db.command(t.Context(), "edit", "edited")
		c.Env = append(c.Env, "EDITOR=sed -i s/^/x/")
		return c, ""
	}},
}

func (b *beside) snapshot(k int) string {
	return filepath.Join(filepath.Dir(string(b.db)), fmt.Sprintf("%d.kvs", k))
}

// damage changes a byte of a record that is already in the tables, if there is one.
func (b *beside) damage(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(string(b.db), "history", "*"))
	if err != nil || len(files) == 0 {
		return
	}
	f, err := os.OpenFile(files[b.r.IntN(len(files))], os.O_RDWR, 0)
	if err != nil {
		return // a survivor removed it
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return
	}
	at, old := b.r.Int64N(info.Size()), make([]byte, 1)
	if _, err := f.ReadAt(old, at); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{old[0] ^ 0x20}, at); err != nil {
		t.Fatal(err)
	}
}

// kill runs victim k and kills it at a random moment. It returns false if the
// victim was faster.
func (b *beside) kill(t *testing.T, k int) bool {
	v := besideVictims[b.r.IntN(len(besideVictims))]
	replaces := v.name == "restore" || v.name == "repair" || v.name == "forget"
	c, stdin := v.prepare(b, t, k)
	before, err := os.Stat(string(b.db))
	if err != nil {
		t.Fatal(err)
	}
	if replaces {
		b.epoch.Add(1)
	}
	// The limit follows what the victim is seen to take, so that kills reach every
	// part of it.
	limit, ok := b.took[v.name]
	if !ok {
		limit = 20 * time.Millisecond
	}
	var stderr strings.Builder
	c.Stdin, c.Stderr = strings.NewReader(stdin), &stderr
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(time.Duration(b.r.Int64N(int64(limit))), func() { _ = c.Process.Kill() })
	_ = c.Wait()
	timer.Stop()
	killed := c.ProcessState.ExitCode() < 0
	if killed {
		b.took[v.name] = limit * 21 / 20
	} else {
		b.took[v.name] = limit * 4 / 5
		if c.ProcessState.ExitCode() != 0 {
			t.Errorf("%s: exit %d\nstderr: %s", describe(c.Args), c.ProcessState.ExitCode(), short(stderr.String()))
		}
	}
	if v.name == "repair" {
		b.db.must(t, "", "-y", "repair", "--apply")
	}
	if replaces {
		if v.name == "forget" {
			b.homes = append(b.homes, b.db) // the old directory is removed, and has no other writes
		} else {
			b.moved(t, before)
		}
		b.epoch.Add(1)
		if old := b.homes[len(b.homes)-2]; old != b.db && v.name == "repair" {
			b.damaged[old] = true
		}
	}
	return killed
}

// moved notes in which directory the database of the next epoch is, and where that
// of the epoch before is now.
func (b *beside) moved(t *testing.T, before os.FileInfo) {
	now, err := os.Stat(string(b.db))
	if err != nil {
		t.Fatal(err)
	}
	if os.SameFile(before, now) {
		b.homes = append(b.homes, b.db)
		return
	}
	others, _ := filepath.Glob(strings.TrimSuffix(string(b.db), ".kv") + "-old-*")
	for _, other := range others {
		if info, err := os.Stat(other); err == nil && os.SameFile(before, info) {
			for i, home := range b.homes {
				if home == b.db {
					b.homes[i] = db(other)
				}
			}
			b.saved[db(other)] = b.acked
			b.homes = append(b.homes, b.db)
			return
		}
	}
	t.Fatalf("%s was replaced, and the old one is in none of %q", b.db, others)
}

// revisions returns the keys with a prefix and the revisions that wrote them.
func (d db) revisions(t *testing.T, prefix string) map[string]int {
	t.Helper()
	found := map[string]int{}
	for line := range strings.Lines(d.must(t, "", "list", "-l", "-m", "tsv", "--prefix", prefix)) {
		cells := strings.Split(line, "\t")
		rev, err := strconv.Atoi(cells[2])
		if err != nil {
			t.Fatalf("list -l printed %q", line)
		}
		found[cells[0]] = rev
	}
	return found
}

// verify fails the test unless every acknowledged write is in the directory that
// was the database then, and what a victim wrote is there together or not at all.
func (b *beside) verify(t *testing.T) {
	found := map[db]map[string]int{}
	for _, home := range b.homes {
		if found[home] != nil {
			continue
		}
		if !b.damaged[home] {
			home.must(t, "", "check")
		}
		found[home] = home.revisions(t, "w/")
		groups := map[string]int{}
		for key := range home.revisions(t, "v/") {
			groups[key[:strings.LastIndexByte(key, '/')]]++
		}
		for group, n := range groups {
			if n != b.groups[group] {
				t.Errorf("%s: %d of the %d keys of %s", home, n, b.groups[group], group)
			}
		}
	}
	lost := 0
	for i, a := range b.acks {
		there := false
		for e := a.from / 2; e <= (a.to+1)/2; e++ {
			there = there || found[b.homes[e]][a.key()] == a.rev
		}
		if !there {
			if lost++; lost < 5 {
				t.Errorf("%s, revision %d, acknowledged in epochs %d to %d, is lost", a.key(), a.rev, a.from, a.to)
			}
		}
		for e := 1; e < len(b.homes); e++ {
			old, home := b.homes[e-1], b.homes[e]
			if old != home && i < b.saved[old] && found[old][a.key()] != 0 && found[home][a.key()] == 0 {
				t.Errorf("%s was in the snapshot of %s and is not in %s", a.key(), old, home)
			}
		}
	}
	if lost > 0 {
		t.Errorf("%d of %d acknowledged writes are lost", lost, len(b.acks))
	}
}

// follow fails the test unless a watch told every acknowledged write of the first
// directory once and in order. If the database was replaced, it goes on if all that it told is in the new one too.
// It may end before, if it says why: the database was replaced, or compact removed what it was about to read.
func (b *beside) follow(t *testing.T, w *watcher) {
	b.db.must(t, "", "set", "w/end", "1")
	defer time.AfterFunc(commandLimit, func() { _ = w.cmd.Process.Kill() }).Stop()
	told, last, all := map[string]bool{}, 0, false
	for row := range w.rows {
		if row.rev <= last {
			t.Errorf("watch told revision %d after %d", row.rev, last)
		}
		told[row.key], last = true, row.rev
		if all = row.key == "w/end"; all {
			break
		}
	}
	w.kill()
	why := w.stderr.String()
	if !all && !strings.Contains(why, "replaced") && !strings.Contains(why, "no longer kept") {
		t.Errorf("watch ended after revision %d\nstderr: %s", last, short(why))
	}
	for i, a := range b.acks {
		if isGone := b.homes[len(b.homes)-1] != b.homes[0] && i >= b.saved[b.homes[0]]; isGone { // with what replaced the first directory
			break
		}
		if a.to == 0 && a.rev < last && !told[a.key()] {
			t.Errorf("watch did not tell of %s, revision %d of %d", a.key(), a.rev, last)
			return
		}
	}
}

// TestKillBesideOthers: whatever a process was doing to a database when it was killed,
// those that have it open go on, or say that it was replaced, and lose nothing that
// was acknowledged.
func TestKillBesideOthers(t *testing.T) {
	kills, acks, replaced := 0, 0, 0
	took := map[string]time.Duration{}
	search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
		b := &beside{db: newDB(t), r: r, took: took, stop: make(chan struct{}), groups: map[string]int{}, saved: map[db]int{}, damaged: map[db]bool{}}
		b.homes = []db{b.db}
		b.db.must(t, "", "set", "edited", "x")
		b.db.must(t, "", "config", "fsync", "interval")
		w := b.db.watch(t, "--after", "0", "--prefix", "w/")
		for id := range besideWriters {
			seed := r.Uint64()
			b.wg.Go(func() { b.write(t, id, rand.New(rand.NewPCG(seed, 0))) })
		}
		b.wg.Go(func() { b.read(t) })
		end := sync.OnceFunc(func() { close(b.stop); b.wg.Wait() })
		defer end()
		begun := time.Now()
		for k, n := 0, 0; n < besideKills && (n < 2 || time.Since(begun) < search.Budget(t)) && !t.Failed(); k++ {
			if b.kill(t, k) {
				n++
				kills++
			}
		}
		end()
		if !t.Failed() {
			b.verify(t)
			b.follow(t, w)
		}
		acks += len(b.acks)
		for i, home := range b.homes[1:] {
			if home != b.homes[i] {
				replaced++
			}
		}
		for _, home := range b.homes {
			os.RemoveAll(string(home))
		}
	})
	t.Logf("%d kills, %d acknowledged writes beside them, the database was replaced %d times", kills, acks, replaced)
}
