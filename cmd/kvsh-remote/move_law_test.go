package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
)

// After any life and any route with --history, a database answers questions about its past as the source did. Only the writes and
// the authors of the oldest state may be unknown. Nothing that was forgotten arrives.
func TestLawOfMoves(t *testing.T) {
	redisURL := "redis://" + redistest.Start(t, "--appendfsync", "no").Addr()
	etcdURL := "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	search.Rounds(t, 3, func(t *testing.T, r *rand.Rand) {
		dir := t.TempDir()
		places := []string{dir + "/%x.kv", redisURL + "/%x", etcdURL + "/%x", dir + "/%x.kvs"}
		l := &life{t: t, r: r, db: fmt.Sprintf(places[r.IntN(2)], r.Uint64()), peer: filepath.Join(dir, "peer.kv")}
		if r.IntN(2) == 0 {
			mustRunKvsh(t, randomRecords(r, 200, 10_000), l.db, "--cf", "bulk", "import") // This is too large for etcd.
			l.base = 1
		}
		for _, i := range r.Perm(len(places)) {
			if !dbpath.IsSnapshot(l.db) {
				l.live()
			}
			l.moveTo(fmt.Sprintf(places[i], r.Uint64()))
		}
	})
}

// randomRecords returns the input of an import with random keys.
func randomRecords(r *rand.Rand, n, valueSize int) string {
	var text strings.Builder
	for range n {
		fmt.Fprintf(&text, `{"key":"%x","value":"%0*x"}`+"\n", r.Uint64(), valueSize, r.Uint64())
	}
	return text.String()
}

// A life is a database that is used and moved.
type life struct {
	t        *testing.T
	r        *rand.Rand
	db, peer string
	base     engine.Rev // the revision that may travel as a state
}

const lifeKeys = 4

func (l *life) live() {
	script := "incr visits\n"
	for range 8 {
		key, value := fmt.Sprint("k", l.r.IntN(lifeKeys)), l.r.Uint32()
		steps := []string{
			"set KEY VALUE", "set KEY VALUE -M whyVALUE", "mset KEY VALUE visits 0", "set KEY VALUE; del KEY", "set --cf other KEY VALUE",
			"set --ttl 24h KEY VALUE", "set KEY FORGOTTEN; forget KEY",
			"set --ttl 20ms briefVALUE 1", "set KEY VALUE; undo", "set pinVALUE FORGOTTEN; forget pinVALUE",
			"set pin FORGOTTEN; set pin VALUE; forget --keep-current pin",
		}
		script += strings.NewReplacer("KEY", key, "VALUE", fmt.Sprint(value)).Replace(steps[l.r.IntN(len(steps))]) + "\n"
	}
	l.t.Setenv("KVSH_AUTHOR", fmt.Sprint("author", l.r.IntN(2)))
	l.t.Logf("%s: %s", l.db, script)
	mustRunKvsh(l.t, script, "-y", l.db)
	switch l.r.IntN(5) {
	case 0:
		mustRunKvsh(l.t, "compact --keep 0s\n", "-y", l.db)
		l.base = l.revisions(l.db)[0]
		l.live()
	case 1, 2:
		if said := mustRunKvsh(l.t, "", l.db, "sync", "--once", "--create", l.peer); strings.Contains(said, "conflict") {
			l.t.Fatalf("sync with a peer that never writes says %q", said)
		}
		mustRunKvsh(l.t, "set k0 unsynced; del k0; set k1 unsynced\n", l.db)
	}
	await(l.t, "keys to expire", func() bool { return mustRunKvsh(l.t, "", "-q", l.db, "count", "brief*") == "0\n" })
}

// revisions returns the revisions in the history of a database, oldest first.
func (l *life) revisions(path string) (revs []engine.Rev) {
	var db history.Store
	var err error
	if dbpath.IsURL(path) {
		db = openStore(l.t, path)
	} else {
		db, err = local.Open(path, local.Options{ReadOnly: true})
	}
	must(l.t, err)
	defer db.Close()
	first, _, err := db.Beginning(l.t.Context())
	must(l.t, err)
	rev, err := engine.NewestRev(l.t.Context(), db)
	must(l.t, err)

	for rev > first {
		revs = append(revs, rev)
		commit, err := db.Commit(l.t.Context(), rev)
		must(l.t, err)
		rev = commit.Previous()
	}
	revs = append(revs, first)
	slices.Reverse(revs)
	return revs
}

func (l *life) moveTo(target string) {
	t, isFile := l.t, strings.HasSuffix(target, ".kvs")
	t.Logf("moving to %s", target)
	if isFile {
		mustRunKvsh(t, "", l.db, "snapshot", "save", "--history", target)
	} else {
		mustRunKvsh(t, "", "restore", "--history", l.db, "--to", target)
	}
	if strings.HasSuffix(target, ".kv") {
		mustRunKvsh(t, "", target, "check", "--deep")
	}

	got, want := l.revisions(target), l.revisions(l.db)
	if dbpath.IsSnapshot(l.db) && dbpath.IsURL(target) {
		// A restore from a snapshot skips revisions. A server does so at once, and a directory at its first write.
		fork, newest := got[len(got)-1], want[len(want)-1]
		if fork < newest+engine.MinFork {
			t.Fatalf("the restore of revision %d continues at %d, want a fork", newest, fork)
		}
		got = got[:len(got)-1]
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the revisions are %d, want %d", got, want)
	}
	l.compare(target, want)
	l.db = target
}

// compare asks the database and its copy the same questions.
func (l *life) compare(target string, revs []engine.Rev) {
	versions, states, undos := "history --json pin\n", "hash\n", "undo --dry-run\n"
	for k := range lifeKeys {
		versions += fmt.Sprintf("history --json k%d\n", k)
	}
	for i := 0; i < len(revs); i += 1 + l.r.IntN(10) {
		rev, later := revs[i], revs[min(i+3, len(revs)-1)]
		states += fmt.Sprintf("list -v --at %d; list -v --cf other --at %[1]d; diff %[1]d %d\n", rev, later)
		if l.r.IntN(4) == 0 || i == 0 {
			undos += fmt.Sprintf("undo --dry-run --to %d; undo --dry-run --to %[1]d --author author0\n", rev)
		}
	}
	scripts := []string{"log --json", versions, states}
	if !dbpath.IsSnapshot(l.db) && !dbpath.IsSnapshot(target) {
		scripts = append(scripts, undos)
	}
	for _, script := range scripts {
		got, want := l.ask(target, script), l.ask(l.db, script)
		for i := range want {
			if got[i] != want[i] || strings.Contains(got[i], "FORGOTTEN") {
				l.t.Fatalf("%.40q: line %d = %.300q, want %.300q", script, i, got[i], want[i])
			}
		}
	}
}

// ask returns the lines that a script prints, and then its exit status. It leaves out what may be unknown about the oldest state.
func (l *life) ask(db, script string) (lines []string) {
	out, err := exec.Command("kvsh", "-q", "-k", db, "-c", script).Output()
	if len(out) == 0 {
		l.t.Fatalf("%s %.40q prints nothing: %v", db, script, err)
	}
	for line := range strings.Lines(string(out)) {
		var row map[string]any
		_ = json.Unmarshal([]byte(line), &row) // Other lines are compared as they are.
		if rev, ok := row["rev"].(float64); ok && engine.Rev(rev) <= l.base {
			if strings.HasPrefix(script, "log") {
				continue
			}
			delete(row, "author")
			delete(row, "message")
			line = fmt.Sprint(row)
		}
		lines = append(lines, strings.TrimSpace(line))
	}
	return append(lines, fmt.Sprint("exit: ", err))
}
