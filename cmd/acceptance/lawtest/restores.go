package lawtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// CheckRestores runs random sessions on a database that is lost and brought back in mid-life, and
// on a twin that is not. It checks two laws:
//
//   - Apart from the numbers of its revisions, the database answers as its twin does.
//   - Through restores, repairs, send and sync, a revision never names two different commits, and a
//     revision of a lost commit is refused.
//
// The second law has limits, which the sessions respect. A database makes at most one commit for
// each millisecond, the clock does not go back, and no restore goes back beyond an earlier one. A
// replica is restored, and not made writable in place.
func CheckRestores(t *testing.T, o Options) {
	search.Rounds(t, o.Sessions, func(t *testing.T, r *rand.Rand) {
		w := &world{t: t, program: o.Program, dir: testenv.MemoryDir(t), home: t.TempDir(), plain: map[string]string{}, transcript: new([]string)}
		l := &life{world: w, r: r, serverURL: o.Server, db: w.path(0), twin: w.path(1), named: map[int]string{}}
		l.both("set", "k0", "first")
		for range 30 {
			if r.IntN(5) == 0 {
				l.loseAndRestore()
			} else {
				l.change()
			}
			l.compare()
		}
	})
}

// A life is a database with its twin.
type life struct {
	*world
	r         *rand.Rand
	serverURL string // if it is not empty, some restores go to this server
	db, twin  string
	author    string // of the commands that both runs

	commits []revPair      // the commits that the two have in common
	named   map[int]string // the value that each revision of db has ever written
	lost    []int          // the revisions of the lost commits
}

// A revPair has the revisions of one commit in the database and in its twin.
type revPair struct{ db, twin int }

func (l *life) fail(format string, args ...any) {
	l.t.Helper()
	l.t.Fatal(l.violation("restores", fmt.Sprintf(format, args...)))
}

func (l *life) must(args ...string) string {
	l.t.Helper()
	r := l.run(args...)
	if r.status != exit.Yes {
		l.fail("the last command fails")
	}
	return r.out
}

func (l *life) isOnServer() bool { return strings.Contains(l.db, "://") }

// both runs a command on the database and on its twin, which must end with the same status.
func (l *life) both(args ...string) {
	l.t.Helper()
	l.bothWith(func(revPair) []string { return args }, func(revPair) []string { return args })
}

// bothWith is like both for commands that may name a commit. It notes any commit that they make.
func (l *life) bothWith(inDB, inTwin func(revPair) []string) {
	l.t.Helper()
	var some revPair
	if len(l.commits) > 0 {
		some = l.commits[l.r.IntN(len(l.commits))]
	}
	before := l.read(l.twin).rev
	got := l.record(invocation{args: append(words(l.db), inDB(some)...), author: l.author})
	want := l.record(invocation{args: append(words(l.twin), inTwin(some)...), author: l.author})
	if got.status != want.status {
		l.fail("the status is %d, and %d in the twin", got.status, want.status)
	}
	if after := l.read(l.twin).rev; after != before {
		l.commits = append(l.commits, revPair{l.read(l.db).rev, after})
	}
}

// withRev is like both for a command whose last word is a format with the revision of a commit.
func (l *life) withRev(args ...string) {
	l.t.Helper()
	last := len(args) - 1
	spell := func(rev int) []string { return append(slices.Clone(args[:last]), fmt.Sprintf(args[last], rev)) }
	l.bothWith(func(p revPair) []string { return spell(p.db) }, func(p revPair) []string { return spell(p.twin) })
}

// name notes that the newest revision of the database has written a value, and returns it.
func (l *life) name(value string) int {
	rev := l.read(l.db).rev
	if earlier, ok := l.named[rev]; ok {
		l.fail("revision %d has written both %s and %s", rev, earlier, value)
	}
	l.named[rev] = value
	return rev
}

// change makes a random change to the database and to its twin.
func (l *life) change() {
	key, value := fmt.Sprint("k", l.r.IntN(3)), fmt.Sprint("v", l.r.Int())
	switch l.r.IntN(14) {
	case 0:
		l.both("del", key)
	case 1:
		l.both("undo", "-y", strconv.Itoa(1+l.r.IntN(4)))
	case 2:
		l.both("undo", "-y", "--again")
	case 3:
		l.both("redo", "-y")
	case 4:
		l.withRev("undo", "-y", "--rev", "%d")
	case 5:
		l.withRev("undo", "-y", "--at", "%d")
	case 6:
		l.both("undo", "-y", "--author", "bot")
	case 7:
		l.must(l.db, "compact")
	case 8:
		l.author = "bot"
		l.both("set", key, value)
		l.author = ""
		l.name(value)
	default:
		l.both("set", key, value)
		l.name(value)
	}
}

// loseAndRestore backs the database up, makes commits that the twin does not get, and returns to the
// backup in one of several ways.
func (l *life) loseAndRestore() {
	dir := testenv.MemoryDir(l.t)
	backup, next := filepath.Join(dir, "backup.kvs"), filepath.Join(dir, "next.kv")
	way := l.r.IntN(4)
	if way == 0 && !l.isOnServer() {
		backup = filepath.Join(dir, "replica.kv")
		l.must(l.db, "send", backup)
	} else {
		l.must(l.db, "snapshot", "save", "--history", backup)
	}

	commits := l.r.IntN(3)
	for range commits {
		value := fmt.Sprint("lost", l.r.Int())
		l.must(l.db, "set", "k0", value)
		l.lost = append(l.lost, l.name(value))
	}
	time.Sleep(time.Duration(commits+2) * time.Millisecond) // See the limits of the law.

	if l.serverURL != "" && l.r.IntN(2) == 0 {
		next = fmt.Sprintf("%s/life%d", l.serverURL, rand.Uint64())
	}
	l.must("restore", "--history", backup, "--to", next)
	l.db = next
}

// compare checks the laws, and then tries the other ways to copy the database on a side branch.
func (l *life) compare() {
	// The database and its twin may differ in these fields.
	numbersAndTimes := regexp.MustCompile(`"(rev|time|message)":("[^"]*"|\d+),?`)
	some := l.commits[l.r.IntN(len(l.commits))]
	for _, line := range []string{"hash", "hash --at %d", "diff %d --json", "log %d.. --json", "history k0 --json"} {
		answer := func(db string, rev int) string {
			r := l.run(append(words(db), strings.Fields(strings.ReplaceAll(line, "%d", strconv.Itoa(rev)))...)...)
			return fmt.Sprint(r.status, numbersAndTimes.ReplaceAllString(r.out, ""))
		}
		if answer(l.db, some.db) != answer(l.twin, some.twin) {
			l.fail("%q differs from the twin", line)
		}
	}

	if len(l.lost) > 0 {
		lost := strconv.Itoa(l.lost[l.r.IntN(len(l.lost))])
		for _, line := range []string{"hash --at", "undo -y --rev", "undo -y --at", "watch -n 1 --after", "set k0 stale --if-rev"} {
			if l.run(slices.Concat(words(l.db), strings.Fields(line), words(lost))...).status == exit.Yes {
				l.fail("%q accepts a revision of a lost commit", line)
			}
		}
	}
	if !l.isOnServer() && l.r.IntN(4) == 0 {
		l.checkCopies()
	}
}

// checkCopies takes a copy of the database through send, sync, forget and a repair that loses the end
// of the log. The commits that follow must have revisions that no other commit has had.
func (l *life) checkCopies() {
	dir := testenv.MemoryDir(l.t)
	db, replica, peer := filepath.Join(dir, "copy.kv"), filepath.Join(dir, "replica.kv"), filepath.Join(dir, "peer.kv")
	if err := os.CopyFS(db, os.DirFS(l.db)); err != nil {
		l.t.Fatal(err)
	}

	used := slices.Clone(l.lost)
	commit := func() {
		l.t.Helper()
		rev, _ := strconv.Atoi(strings.TrimSpace(l.must(db, "set", "--rev", "other", fmt.Sprint(l.r.Int()))))
		if slices.Contains(used, rev) || rev <= l.commits[len(l.commits)-1].db {
			l.fail("revision %d is used again", rev)
		}
		used = append(used, rev)
	}
	l.must(db, "send", replica)
	commit()
	l.must(db, "sync", "--once", "--create", peer)
	l.must(db, "forget", "-y", "other")
	commit()
	l.must(db, "send", replica)
	if l.must(db, "hash") != l.must(replica, "hash") {
		l.fail("the replica differs")
	}
	l.must(replica, "check", "--deep")
	l.must(db, "check", "--deep")

	// Lose the last commit together with MARK, which would have told of it.
	l.must(db, "compact")
	commit()
	segments, _ := filepath.Glob(filepath.Join(db, "log", "*"))
	if os.Remove(filepath.Join(db, "MARK")) != nil || os.WriteFile(slices.Max(segments), []byte("garbage"), 0o600) != nil {
		l.fail("cannot damage %s", db)
	}
	l.must(db, "repair", "--apply", "--accept-loss", "1")
	commit()
	l.must(db, "check", "--deep")
}
