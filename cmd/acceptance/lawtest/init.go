package lawtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/scripts/search"
)

// initLines are the lines that CheckInit runs. {self} is the database under test, {peer} is one that
// has a key, and {dir} is a directory with the files in.csv and peer.kvs.
var initLines = []string{
	"get k", "get --default 0 k", "get -F f k", "get --at 1h k", "exists k", "show k", "ttl k", "ttl k 1h",
	"list", "list -v", "list -w f=1", "list --sort f", "list --at 1h", "count", "tree", "grep x", "stats", "sum f",
	"set k v", "set --if-absent k v", "set --if-exists k v", "set --if-rev 0 k v", "set -F f k v", "set --append k v",
	"mset a 1 b 2", "incr n", "del k", "del --ignore-missing k", "del --all", "del --prefix p", "del -w f=1",
	"mv a b", "cp a b", "mv --prefix a b", "cp --prefix a b", "edit k -- echo v",
	"begin", "commit", "rollback",
	"lock l -- true", "memo --key m -- echo v", "work job:* -- true", "exec * -- true", "try -- true",
	"try -- kvsh set k v", "watch -n 1 --timeout 20ms", "serve -- true",
	"import {dir}/in.csv", "import --delete {dir}/in.csv", "import --diff {dir}/in.csv",
	"export", "export --format csv", "export -o {dir}/out.json",
	"log", "log k", "log --since 1h", "log --until 1h", "log -f --since 1h --timeout 20ms", "log --uncommitted", "history k", "diff {peer}", "diff {dir}/peer.kvs", "diff --since 1h",
	"undo k", "redo", "forget k",
	"snapshot save {dir}/new.kvs", "snapshot save --history --keep 7d {dir}", "snapshot ls {dir}", "snapshot verify {dir}/peer.kvs",
	"restore {dir}/peer.kvs", "restore {dir}/peer.kvs --all", "restore {dir}/peer.kvs --replace", "restore {dir}/peer.kvs --history",
	"restore {self} --to {dir}/copy.kv", "restore {self} --history --to {dir}/copy.kv",
	"sync --once {peer}", "sync --once --create {dir}/synced.kv", "conflicts", "send {dir}/replica.kv", "receive",
	"init", "info", "check", "check --deep", "repair", "repair --to {dir}/repaired.kv", "rekey", "hash", "compact", erasesHistory,
	"config", "config history.keep 30d",
}

// erasesHistory is the line after which the two databases of CheckInit are no longer compared.
const erasesHistory = "compact --keep 0s"

// An initException describes a line whose exit status rightly differs between a database that has
// never been written to and one whose only key was deleted.
type initException struct {
	afterInit, afterDelete int // the expected exit statuses
	reason                 string

	// isLocal means that the statuses differ only in a directory. On a server, init makes a commit.
	isLocal bool
}

var initExceptions = map[string]initException{
	"undo":         {afterInit: exit.No, reason: "there is nothing to undo"},
	"diff":         {afterDelete: exit.No, reason: "there is no last transaction that made a difference"},
	"history gone": {afterInit: exit.No, reason: "no key has a history"},
	"log 1":        {afterInit: exit.No, reason: "there is no revision 1", isLocal: true},
	"list --at 1":  {afterInit: exit.No, reason: "there is no revision 1", isLocal: true},
	"list --at 0s": {afterInit: exit.No, reason: "a time selects a revision, and there is none", isLocal: true},
	"diff 0s":      {afterInit: exit.Usage, reason: "a time selects a revision, and there is none", isLocal: true},
	"log 1h":       {afterInit: exit.No, reason: "nothing was committed in that time", isLocal: true},

	"import --time 2020-01-01 {dir}/in.csv": {afterDelete: exit.Refused, reason: "only a new database takes old versions", isLocal: true},
}

// notInInitLines are the commands that use no database, or need a terminal.
var notInInitLines = words("completion", "help", "man", "shell", "version")

// CheckInit checks that init creates a database that every command accepts: each line gives the
// same exit status as on a database whose only key was deleted.
//
// A session runs every line with random flags on a new pair of databases. Up to two random lines
// follow it, because the first write or the first backup could leave the two in different states.
func CheckInit(t *testing.T, o Options) {
	for _, spec := range cmdline.Registered() {
		isUse := func(line string) bool { return strings.Fields(line)[0] == spec.Name }
		if !slices.ContainsFunc(initLines, isUse) && !slices.Contains(notInInitLines, spec.Name) {
			t.Errorf("%s is missing from initLines", spec.Name)
		}
	}

	search.Rounds(t, o.Sessions, func(t *testing.T, r *rand.Rand) {
		g := &generator{r: r}
		for _, first := range initLines {
			pair := newInitPair(t, o)
			lines := []string{first, pick(g, initLines...), pick(g, initLines...)}
			for _, line := range lines[:1+r.IntN(3)] {
				args := g.withRandomFlags(line)
				got, want := pair.created.runOnThird(args), pair.emptied.runOnThird(args)
				if got != want {
					t.Errorf("%s: exit status %d after init, but %d after del\n%s", line, got, want, pair.transcripts())
					break
				}
				if line == erasesHistory {
					break // Only the emptied database had a history to lose, and later lines may miss it.
				}
			}
			pair.remove()
		}

		// Check that each exception still holds.
		for _, line := range slices.Sorted(maps.Keys(initExceptions)) {
			pair, e := newInitPair(t, o), initExceptions[line]
			args := strings.Fields(line)
			got, other := pair.created.runOnThird(args), pair.emptied.runOnThird(args)
			holds := got == e.afterInit && other == e.afterDelete
			if e.isLocal && o.Server != "" {
				holds = got == other
			}
			if !holds {
				t.Errorf("%s: exit statuses %d and %d, want %d and %d, because %s\n%s",
					line, got, other, e.afterInit, e.afterDelete, e.reason, pair.transcripts())
			}
			pair.remove()
		}
	})
}

// withRandomFlags returns the arguments that run a line with some global flags, alone or in a script.
func (g *generator) withRandomFlags(line string) []string {
	flags := slices.Concat(g.maybe(50, "--strict"), g.maybe(30, "-q"), g.maybe(20, "--json"), g.maybe(15, "--dry-run"),
		g.maybe(10, "--readonly"), g.maybe(15, "--cf", "db1"))
	script := words("-c", quote.Command(strings.Fields(line), true))
	route := g.either(strings.Fields(line), strings.Fields(line), script, append(script, "--atomic"))
	return slices.Concat(flags, route)
}

// An initPair is two worlds (test directories; see world) that differ only in how their third
// database came to be empty: by init, or by a set and a del.
type initPair struct{ created, emptied *world }

// thirdDatabase is the index, for world.path, of the database under test. newPlay has already
// written to the first two.
const thirdDatabase = 2

func newInitPair(t *testing.T, o Options) initPair {
	prepare := func(script string) *world {
		w := newPlay(t, o.Program, o.Server).world
		if err := os.WriteFile(filepath.Join(w.dir, "in.csv"), []byte("key,value\na,1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		*w.transcript = nil
		saved := w.run(w.path(0), "snapshot", "save", filepath.Join(w.dir, "peer.kvs"))
		if saved.status != 0 || w.run(w.path(thirdDatabase), "-c", script).status != 0 {
			t.Fatal(strings.Join(*w.transcript, "\n"))
		}
		return w
	}
	return initPair{created: prepare("init"), emptied: prepare("set gone 1; del gone")}
}

func (p initPair) transcripts() string {
	return fmt.Sprintf("%s\n\n%s", strings.Join(*p.created.transcript, "\n"), strings.Join(*p.emptied.transcript, "\n"))
}

func (p initPair) remove() {
	p.created.remove()
	p.emptied.remove()
}

// runOnThird runs kvsh -y on the third database, and returns its exit status.
func (w *world) runOnThird(args []string) int {
	fill := strings.NewReplacer("{dir}", w.dir, "{self}", w.path(thirdDatabase), "{peer}", w.path(0))
	line := words(w.path(thirdDatabase), "-y")
	for _, arg := range args {
		line = append(line, fill.Replace(arg))
	}
	return w.run(line...).status
}
