//go:build linux

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// These rows run short commands on small databases. There, much of the data may still be in the
// log, so the time depends on how the database was made.

// An origin says how a database was made.
type origin string

const (
	byImport  origin = "import"
	byCommits origin = "commits" // a script sets each key, and then overwrites a tenth of them five times
	byKill    origin = "killed"  // the same script gets SIGKILL after its last commit
)

// An everydayState is a database of short rows.
type everydayState struct {
	keys   int
	origin origin
}

func (s everydayState) name() string { return fmt.Sprint("everyday-", s.origin, "-", s.keys) }

func (s everydayState) writes() int {
	if s.origin == byImport {
		return s.keys
	}
	return s.keys + s.keys/2
}

// write returns write i. The keys come in a scattered order.
func (s everydayState) write(i int) (rev int, key, value string) {
	rev, item := i+1, i
	if s.origin == byImport {
		rev = 1
	}
	if i >= s.keys {
		item = i % (s.keys / 10)
	}
	return rev, itemKey(1 + item*7919%s.keys), fmt.Sprint("Name ", i)
}

func itemKey(n int) string { return fmt.Sprintf("item:%d:name", n) }

// writesFile returns a file with a line for each write. format gets its revision, key and value.
func (b *bench) writesFile(s everydayState, suffix, header, format string) string {
	return b.file(s.name()+suffix, header, s.writes(), func(w io.Writer, i int) {
		rev, key, value := s.write(i)
		fmt.Fprintf(w, format, rev, key, value)
	})
}

func (b *bench) everydayDatabase(k *binary, s everydayState) string {
	k = b.maker(k)
	return b.cached(k.hash+"-"+s.name()+".kv", func(path string) {
		if s.origin == byImport {
			b.do(k.command(path, "import", b.writesFile(s, ".csv", "key,value\n", "%[2]s,%[3]s\n")))
			return
		}
		script := k.command(path).reading(b.writesFile(s, ".kvsh", "", "set %[2]s '%[3]s'\n"))
		if s.origin == byKill {
			b.must(runAndKill(script))
		} else {
			b.do(script)
		}
	})
}

// runAndKill runs a script that prints nothing, and kills kvsh while a further command waits for
// its value. Before a wait for another line, kvsh would flush the log.
func runAndKill(script command) error {
	args := slices.Concat(script.args, []string{"-f", script.stdin, "-c", "count; set -i unfinished"})
	kill, err := startAndAwaitAnswer(args, nil)
	if err == nil {
		kill()
	}
	return err
}

// feed pipes a script that prints nothing into kvsh, and leaves the pipe open. It returns once all
// lines are committed.
func feed(script command) (kill func(), err error) {
	lines, err := os.ReadFile(script.stdin)
	if err != nil {
		return nil, err
	}
	// The answer to count shows that all earlier lines are committed.
	return startAndAwaitAnswer(script.args, append(lines, "count\n"...))
}

// startAndAwaitAnswer starts a program, and returns once it has printed a line. Its stdin gets the
// input, and stays open.
func startAndAwaitAnswer(args []string, input []byte) (kill func(), err error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = environment()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	kill = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // It reports the signal.
	}
	_, err = stdin.Write(input)
	if err == nil {
		_, err = bufio.NewReader(stdout).ReadString('\n')
	}
	if err != nil {
		kill()
		return nil, err
	}
	return kill, nil
}

// everydaySQLite returns a database with the same values, and an audit table of the writes. It was
// closed properly, whatever the origin.
func (b *bench) everydaySQLite(s everydayState) string {
	return b.cached(s.name()+".db", func(path string) {
		rows := b.writesFile(s, ".tsv", "", "%d\t1800000000\tuser@host\t%s\t%s\n")
		b.do(sqlite(path, loadPragmas, createPairs,
			"create table audit(rev integer, time integer, author text, key text, value text)", ".import "+rows+" audit",
			"create index by_rev on audit(rev)",
			"insert into kv select key, value from (select key, value, max(rev) from audit group by key)"))
	})
}

const lastTenSQL = "select * from audit where rev > (select max(rev) from audit) - 10 order by rev desc"

// An everydayJob is a command with its closest equivalent in SQL.
type everydayJob struct {
	title  string
	kvsh   func(k *binary, path string) command
	sql    string
	answer answerFunc
	writes bool // its answer is then the list of the keys with everydayState.prefix
}

// prefix returns a prefix of 11 keys.
func (s everydayState) prefix() string { return fmt.Sprint("item:", s.keys/20) }

func (s everydayState) jobs() []everydayJob {
	run := func(words ...string) func(*binary, string) command {
		return func(k *binary, path string) command { return k.command(path, words...) }
	}
	tab := func(k *binary, path string) command {
		return command{args: []string{k.path, "__tab", "bash", "kvsh " + path + " get item:", "", "9", "80"}}
	}
	key, prefix, suffix := itemKey(s.keys/20), s.prefix(), fmt.Sprint(s.keys/20, ":name")
	return []everydayJob{
		{title: "`get`", kvsh: run("get", key), sql: "select value from kv where key='" + key + "'", answer: sameLines},
		{title: "`set`", kvsh: run("set", key, setValue), sql: upsert(key), writes: true},
		{title: "`list -n 10`", kvsh: run("list", "-n", "10"), sql: "select key from kv limit 10", answer: sameLines},
		{title: "`list --prefix`", kvsh: run("list", "--prefix", prefix), sql: "select key from kv where key glob '" + prefix + "*'", answer: sameLines},
		{title: "`list --suffix`", kvsh: run("list", "--suffix", suffix), sql: "select key from kv where key glob '*" + suffix + "'", answer: sameLines},
		{title: "`count`", kvsh: run("count"), sql: "select count(*) from kv", answer: sameLines},
		{title: "`del --prefix`", kvsh: run("del", "-y", "--prefix", prefix), sql: "delete from kv where key glob '" + prefix + "*'", writes: true},
		{title: "`info`", kvsh: run("info"), sql: "select count(*) from kv; pragma page_count; pragma freelist_count"},
		{title: "`log -n 10`", kvsh: run("log", "-n", "10"), sql: lastTenSQL, answer: sameKeys},
		{title: "Tab", kvsh: tab, sql: "select substr(key, 6) from kv where key glob 'item:*' limit 200", answer: sameCandidates},
	}
}

// sameCandidates compares the first hundred keys that Tab offers, without the line before them.
func sameCandidates(lines iter.Seq[[]byte]) string {
	var keys []string
	for line := range lines {
		if bytes.Contains(line, []byte(":name")) && len(keys) < 100 {
			keys = append(keys, string(bytes.TrimSpace(line)))
		}
	}
	return strings.Join(keys, " ")
}

// everydayRow compares one job with sqlite3. A write gets a new copy of the database in each round,
// because it may change the state that is being measured.
func (b *bench) everydayRow(s everydayState, j everydayJob) row {
	onKvsh := func(k *binary) job {
		source, path := b.everydayDatabase(k, s), b.temp("copy.kv")
		if !j.writes {
			return j.kvsh(k, source).answering(j.answer).job()
		}
		check := k.command(path, "list", "-v", "--prefix", s.prefix()).answering(sameLines)
		return b.writing(func() { b.copyTo(path, source) }, j.kvsh(k, path), check)
	}
	onSQLite := func() job {
		source, path := b.everydaySQLite(s), b.temp("copy.db")
		if !j.writes {
			return command{args: []string{"sqlite3", "-readonly", "-tabs", source, j.sql}, answer: j.answer}.job()
		}
		source = b.copyTo(b.temp("wal.db"), source)
		b.do(sqlite(source, nil, "pragma journal_mode=wal"))
		check := sqlite(path, nil, "select * from kv where key glob '"+s.prefix()+"*'").answering(sameLines)
		return b.writing(func() { b.copyTo(path, source) }, sqlite(path, writePragmas, j.sql), check)
	}
	return row{title: j.title, kvsh: onKvsh, peers: []peer{{"sqlite3", onSQLite}}}
}

// everyday measures every job in every state, as a grid of ratios.
func (b *bench) everyday() error {
	for _, origin := range []origin{byImport, byCommits, byKill} {
		for _, keys := range []int{100, 2000, 20_000, 200_000} {
			if keys > b.values {
				break
			}
			s := everydayState{keys, origin}
			for _, j := range s.jobs() {
				r := b.everydayRow(s, j)
				r.gridLine, r.limits = fmt.Sprint(withCommas(keys), ", ", origin), []limit{{3, "sqlite3"}}
				if err := b.measure(r); err != nil {
					return fmt.Errorf("%s, %s: %w", r.gridLine, r.title, err)
				}
			}
		}
	}
	return nil
}

// smallImport holds four scans to tighter limits, after an import that is just small enough to go
// through the log.
func (b *bench) smallImport() error {
	s := everydayState{20_000, byImport}
	maxRatios := map[string]float64{"`get`": 0, "`list -n 10`": 1.7, "`list --prefix`": 1.6, "`count`": 2.3, "Tab": 2.3}
	for _, j := range s.jobs() {
		maxRatio, ok := maxRatios[j.title]
		if !ok {
			continue
		}
		r := b.everydayRow(s, j)
		r.title, r.limits = r.title+" after an import of 20,000 rows", []limit{{maxRatio, "sqlite3"}}
		if err := b.measure(r); err != nil {
			return err
		}
	}
	return nil
}
