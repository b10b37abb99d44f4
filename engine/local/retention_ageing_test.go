package local

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// ageingSizes are the default sizes divided by 512, apart from the limit for history.
var ageingSizes = sizes{segment: 1 << 10, flush: 8 << 10, longTail: 2 << 10, mergeStep: 32 << 10, table: 80 << 10, loadMemory: 1 << 20, smallLoad: 2 << 10, minHistory: 512 << 10}

// smallParity is the most that parity adds to a table of less than 1 MiB, apart from the sums.
const smallParity = 8 << 10

const defaultKeep = 7 * oneDay

// A life is a database with a simulated clock. Every value has a serial number, by which it can be found in the files.
type life struct {
	t     *testing.T
	disk  *smallDisk
	db    *DB
	now   time.Time
	state fixture.State

	serials  map[string]int // of the current value of each key
	deaths   []time.Time    // when the value with each serial number was replaced, was deleted or expires; zero: it is live
	commits  []lifeCommit
	tableMax int64 // the greatest cost of all tables so far
	liveMax  int64 // the most bytes of live data so far
	checked  time.Time
}

type lifeCommit struct {
	at    time.Time
	bytes int64
}

func newLife(t *testing.T) *life {
	l := &life{t: t, disk: newSmallDisk(), now: fixture.NewClock().Now(), state: fixture.State{}, serials: map[string]int{}}
	l.db = mustOpen(t, "a.kv", l.options())
	t.Cleanup(func() { l.db.Close() })
	return l
}

func (l *life) options() Options {
	return Options{FS: l.disk, Now: func() time.Time { return l.now }, Author: "w", sizes: ageingSizes, Notice: func(text string) {
		if !strings.HasPrefix(text, "created") && l.disk.capacity == 0 {
			l.t.Errorf("notice: %s", text)
		}
	}}
}

// value returns a new value of about size bytes. A ttl of 0 means that it does not expire.
func (l *life) value(size int, ttl time.Duration) *fixture.Cell {
	c := &fixture.Cell{Value: fmt.Sprintf("<<%07d%s", len(l.deaths), strings.Repeat(".", size))}
	l.deaths = append(l.deaths, time.Time{})
	if ttl > 0 {
		c.Expires = l.now.Add(ttl).UnixMilli()
		l.deaths[len(l.deaths)-1] = l.now.Add(ttl)
	}
	return c
}

// values returns writes of n keys with a prefix.
func (l *life) values(prefix string, n, size int) map[string]*fixture.Cell {
	writes := make(map[string]*fixture.Cell)
	for i := range n {
		writes[fixture.UserKey(fmt.Sprintf("%s%04d", prefix, i))] = l.value(size, 0)
	}
	return writes
}

// deletes returns deletes of the keys of some writes.
func deletes(writes map[string]*fixture.Cell) map[string]*fixture.Cell {
	gone := make(map[string]*fixture.Cell)
	for ikey := range writes {
		gone[ikey] = nil
	}
	return gone
}

func (l *life) set(key string, c *fixture.Cell) {
	l.write(map[string]*fixture.Cell{fixture.UserKey(key): c})
}

// write commits writes as an import, which is an ordinary transaction if it is small. It checks how much was written.
func (l *life) write(writes map[string]*fixture.Cell) {
	l.t.Helper()
	before := l.disk.written
	if err := l.tryWrite(writes); err != nil {
		l.t.Fatalf("Load = %v", err)
	}
	own := l.commits[len(l.commits)-1].bytes
	if got, limit := l.disk.written-before, 8*own+3*ageingSizes.mergeStep; got > limit {
		l.t.Fatalf("commit %d of %d bytes wrote %d bytes to tables, want at most %d", len(l.commits), own, got, limit)
	}
}

func (l *life) tryWrite(writes map[string]*fixture.Cell) error {
	if _, err := l.db.Load(l.t.Context(), itemsOf(writes, slices.Sorted(maps.Keys(writes))), engine.Replace); err != nil {
		return err
	}
	size := int64(50)
	for ikey, c := range writes {
		if serial, ok := l.serials[ikey]; ok && (l.deaths[serial].IsZero() || l.deaths[serial].After(l.now)) {
			l.deaths[serial] = l.now
		}
		size += int64(len(ikey) + 20)
		delete(l.serials, ikey)
		delete(l.state, ikey)
		if c != nil {
			size += int64(len(c.Value))
			l.state[ikey] = *c
			l.serials[ikey], _ = strconv.Atoi(c.Value[2:9])
		}
	}
	if size > ageingSizes.smallLoad {
		size += 600 + smallParity // the fixed parts of its table, and its parity
	}
	l.commits = append(l.commits, lifeCommit{l.now, size})
	return nil
}

func (l *life) manifest() *manifest.Manifest {
	l.t.Helper()
	man, err := manifest.Read(l.db.dir)
	if err != nil {
		l.t.Fatal(err)
	}
	return man
}

// run calls step at an interval for some days, and checks the bounds once a day.
func (l *life) run(days int, interval time.Duration, step func(i int)) {
	l.t.Helper()
	end := l.now.Add(time.Duration(days) * oneDay)
	for i := 0; l.now.Before(end); i++ {
		l.now = l.now.Add(interval)
		step(i)
		if l.now.Sub(l.checked) >= oneDay {
			l.checked = l.now
			l.checkBounds()
		}
	}
	l.checkState()
}

// oldestDead returns when the oldest dead value in the files has died. It returns l.now if there is none.
func (l *life) oldestDead() time.Time {
	oldest := l.now
	for _, data := range l.disk.files() {
		// Parity mixes values, which can look like the serial number of any other.
		if bytes.HasPrefix(data, []byte("kvMK")) {
			continue
		}
		for _, rest := range bytes.Split(data[:tabletest.FooterEnd(data)], []byte("<<"))[1:] {
			serial, err := strconv.Atoi(string(rest[:min(7, len(rest))]))
			if err == nil && len(rest) >= 7 && !l.deaths[serial].IsZero() && l.deaths[serial].Before(oldest) {
				oldest = l.deaths[serial]
			}
		}
	}
	return oldest
}

// deadline returns the latest time at which a value that died at a time may still be in the files, as the manual states it:
// history.keep from the first commit at or after that time,
// 4 more writes that are a day apart (10 if the tables are large), and then a write for each quarter
// of a slice in the tables. ok is false if that time has not come yet.
func (l *life) deadline(death time.Time) (at time.Time, ok bool) {
	days, writes := 4, 4*l.tableMax/ageingSizes.mergeStep
	if l.tableMax > largeSteps*ageingSizes.mergeStep {
		days = 10
	}
	first := slices.IndexFunc(l.commits, func(c lifeCommit) bool { return !c.at.Before(death) })
	if first < 0 {
		return time.Time{}, false
	}
	next := l.commits[first].at.Add(defaultKeep)
	for _, c := range l.commits {
		switch {
		case days == 0:
			writes--
		case !c.at.Before(next):
			days, next = days-1, c.at.Add(oneDay)
		}
		if days == 0 && writes <= 0 {
			return c.at, true
		}
	}
	return time.Time{}, false
}

// checkBounds checks that dead values leave the disk in time, that the disk use is bounded, and that history stays.
func (l *life) checkBounds() {
	l.t.Helper()
	man, cost, live := l.manifest(), int64(0), int64(0)
	for i := range man.Tables {
		cost += tableCost(&man.Tables[i])
	}
	for ikey, c := range l.state.At(l.now.UnixMilli()) {
		live += int64(len(ikey) + len(c.Value) + 20)
	}
	l.tableMax, l.liveMax = max(l.tableMax, cost), max(l.liveMax, live)
	oldest := l.oldestDead()
	if at, ok := l.deadline(oldest); ok {
		l.t.Fatalf("at %v, a value that died at %v is on the disk, want it gone by %v", l.now, oldest, at)
	}

	recent, inKeep := int64(0), int64(0) // bytes written within the bound, and within history.keep
	for i, c := range slices.Backward(l.commits) {
		if _, ok := l.deadline(c.at); ok {
			break
		}
		recent += c.bytes
		if l.now.Sub(c.at) <= defaultKeep {
			inKeep += c.bytes
			if inKeep < ageingSizes.minHistory && man.HistoryFrom > engine.Rev(i+1) {
				l.t.Fatalf("at %v, history begins at revision %d, want revision %d of %v too", l.now, man.HistoryFrom, i+1, c.at)
			}
		}
		if recent > l.liveMax+max(l.liveMax, ageingSizes.minHistory) {
			break
		}
	}
	history := min(recent, l.liveMax+max(l.liveMax, ageingSizes.minHistory))
	if used, limit := l.disk.size(), 2*l.liveMax+3*history+4*ageingSizes.mergeStep; used > limit {
		l.t.Fatalf("at %v, %d bytes of data and %d of history take %d, want at most %d", l.now, l.liveMax, history, used, limit)
	}
}

// checkState compares the database with the model, and checks its files.
func (l *life) checkState() {
	l.t.Helper()
	got, _, err := fixture.Dump(l.db, engine.Newest)
	if d := fixture.Differ(got, l.state.At(l.now.UnixMilli())); err != nil || d != "" {
		l.t.Fatalf("the newest state: %v %s", err, d)
	}
	if r, err := repair.Check(l.t.Context(), l.disk, "a.kv", true); err != nil || r.Verdict != repair.VerdictClean {
		l.t.Fatalf("Check = %s, %v, %v, want clean", r.Verdict, r.Faults, err)
	}
}

// lives are the ways in which databases are used for a long time. Time runs faster than their names say.
var lives = map[string]func(l *life, r *rand.Rand){
	"counter": func(l *life, _ *rand.Rand) {
		l.run(25, 30*time.Minute, func(int) { l.set("counter", l.value(0, 0)) })
	},
	"cache": func(l *life, r *rand.Rand) {
		l.run(30, time.Hour, func(int) {
			l.set(fmt.Sprint(r.IntN(1000)), l.value(r.IntN(400), time.Duration(1+r.IntN(48))*time.Hour))
		})
	},
	"queue": func(l *life, r *rand.Rand) {
		l.run(30, time.Hour, func(i int) {
			l.write(map[string]*fixture.Cell{fixture.UserKey(fmt.Sprintf("%06d", i+5)): l.value(r.IntN(300), 0), fixture.UserKey(fmt.Sprintf("%06d", i)): nil})
		})
	},
	"nightly import": func(l *life, r *rand.Rand) {
		l.run(60, oneDay, func(int) { l.write(l.values("row", 100+r.IntN(50), 500)) })
	},
	"large value": func(l *life, r *rand.Rand) {
		l.write(l.values("a", 20, 10))
		l.run(20, time.Hour, func(i int) {
			l.write(map[string]*fixture.Cell{fixture.UserKey("large"): l.value(6000+r.IntN(4000), 0), fixture.UserKey(fmt.Sprint("z", i%3)): l.value(0, 0)})
		})
	},
	"mass delete": func(l *life, r *rand.Rand) {
		old := l.values("old", 400+r.IntN(100), 1000)
		l.write(old)
		l.run(20, 6*time.Hour, func(int) { l.set("counter", l.value(0, 0)) })
		l.write(deletes(old))
		l.run(40, 6*time.Hour, func(int) { l.set("counter", l.value(0, 0)) })
	},
	"bursts and pauses": func(l *life, r *rand.Rand) {
		for range 8 {
			l.run(1+r.IntN(8), time.Duration(5+r.IntN(25))*time.Hour, func(int) {
				l.set(fmt.Sprint(r.IntN(5)), l.value(20, time.Duration(r.IntN(2)*r.IntN(15))*oneDay))
			})
			l.now = l.now.Add(time.Duration(r.IntN(30*24)) * time.Hour)
		}
	},
	"two writes a year": func(l *life, _ *rand.Rand) {
		l.run(10*365, 183*oneDay, func(int) { l.set("token", l.value(20, 0)) })
	},
}

// Without any call of Compact, dead values leave the disk within the stated bound, the disk use is bounded, and no commit
// writes much more than its own size.
func TestAgeing(t *testing.T) {
	testenv.Slow(t)
	for name, live := range lives {
		t.Run(name, func(t *testing.T) {
			search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) { live(newLife(t), r) })
		})
	}
}
