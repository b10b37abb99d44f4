//go:build linux

package main

import (
	"bytes"
	"fmt"
	"iter"
	"regexp"
	"time"
)

// These rows run small commands in states whose size should not matter: after the history was
// rebuilt, beside a pipe that has paused, and after a merge has mixed an old commit with all keys.

// stateOfCommits returns a state that is made by about n commits, or by 150 if that is more.
func stateOfCommits(n int) everydayState { return everydayState{max(n*2/3, 100), byCommits} }

// readingSQLite is sqlite3 with a query of the values or the audit table of a state.
func (b *bench) readingSQLite(s everydayState, query string, f answerFunc) peer {
	return peer{"sqlite3", func() job {
		return command{args: []string{"sqlite3", "-readonly", "-tabs", b.everydaySQLite(s), query}, answer: f}.job()
	}}
}

// logAfterRebuild lists the newest commits of a database whose history was copied from another one.
func (b *bench) logAfterRebuild() error {
	s := stateOfCommits(b.values / 20)
	forget := func(k *binary, path string) {
		_, key, _ := s.write(s.keys - 1) // It is written only once. Its delete becomes the newest commit.
		b.copyTo(path, b.everydayDatabase(k, s))
		b.do(k.command(path, "forget", "-y", key))
	}
	restore := func(k *binary, path string) {
		snapshot := b.temp(k.hash + ".kvs")
		b.do(k.command(b.everydayDatabase(k, s), "snapshot", "save", "--history", snapshot), k.command(path, "restore", snapshot))
	}
	for _, c := range []struct {
		name    string
		rebuild func(k *binary, path string)
		newest  int
	}{{"forget", forget, s.writes() + 1}, {"restore", restore, s.writes()}} {
		onKvsh := func(k *binary) job {
			maker := b.maker(k)
			path := b.cached(maker.hash+"-after-"+c.name+".kv", func(path string) { c.rebuild(maker, path) })
			return k.command(path, "log", "-n", "10").answering(sameKeys).job()
		}
		// sqlite3's audit table has no delete, so its revisions are shifted to match.
		query := fmt.Sprintf("select rev + %d, time, author, key, value from (%s)", c.newest-s.writes(), lastTenSQL)
		err := b.measure(row{
			title:  fmt.Sprintf("`log -n 10` after `%s`, %s commits", c.name, withCommas(s.writes())),
			kvsh:   onKvsh,
			peers:  []peer{b.readingSQLite(s, query, sameKeys)},
			limits: []limit{{3, "sqlite3"}},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// besideIdlePipe reads a database while the script that has filled it waits for more input. An idle
// pipe uses no processor, so the programs can take turns.
func (b *bench) besideIdlePipe() error {
	s := stateOfCommits(b.values / 50)
	pathOf := func(k *binary) string { return b.temp(k.hash + ".kv") }
	script := b.writesFile(s, ".kvsh", "", "set %[2]s '%[3]s'\n")
	for _, k := range b.binaries {
		if b.err != nil {
			return b.err
		}
		b.must(remove(pathOf(k)))
		kill, err := feed(k.command(pathOf(k)).reading(script))
		if err != nil {
			return err
		}
		defer kill()
	}
	time.Sleep(2 * time.Second) // the pause of the pipe
	for _, j := range s.jobs() {
		if j.title != "`get`" && j.title != "`list -n 10`" {
			continue
		}
		err := b.measure(row{
			title:  fmt.Sprintf("%s beside an idle pipe, %s commits", j.title, withCommas(s.writes())),
			kvsh:   func(k *binary) job { return j.kvsh(k, pathOf(k)).answering(j.answer).job() },
			peers:  []peer{b.readingSQLite(s, j.sql, j.answer)},
			limits: []limit{{3, "sqlite3"}},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// undoOldCommit previews the undo of revision 2, a set between an import and a compact. sqlite3
// looks up the write in its audit table, and joins it with the current and the earlier value.
func (b *bench) undoOldCommit() error {
	s := everydayState{b.values, byImport}
	key := itemKey(s.keys / 2)
	onKvsh := func(k *binary) job {
		maker := b.maker(k)
		path := b.cached(maker.hash+"-old-commit.kv", func(path string) {
			b.copyTo(path, b.everydayDatabase(maker, s))
			b.do(maker.command(path, "set", key, "wrong"), maker.command(path, "set", "later", "1"), maker.command(path, "compact"))
		})
		return k.command(path, "undo", "--rev", "2", "--dry-run").answering(sameItems).job()
	}
	onSQLite := func() job {
		path := b.cached("old-commit.db", func(path string) {
			b.copyTo(path, b.everydaySQLite(s))
			b.do(sqlite(path, loadPragmas, "create index by_key on audit(key, rev)",
				"insert into audit values(2, 1800000001, 'user@host', '"+key+"', 'wrong')",
				"update kv set value = 'wrong' where key = '"+key+"'"))
		})
		const query = `select a.key, kv.value, (select value from audit where key = a.key and rev < 2 order by rev desc limit 1)
			from audit a join kv using(key) where a.rev = 2`
		return command{args: []string{"sqlite3", "-readonly", "-tabs", path, query}, answer: sameItems}.job()
	}
	return b.measure(row{
		title:  fmt.Sprintf("`undo --rev --dry-run` of one old commit, %s keys", withCommas(s.keys)),
		kvsh:   onKvsh,
		peers:  []peer{{"sqlite3", onSQLite}},
		limits: []limit{{3, "sqlite3"}},
	})
}

// sameItems compares the keys and the values that the lines mention, in any layout.
func sameItems(lines iter.Seq[[]byte]) string { return matchesIn(lines, itemPattern) }

func matchesIn(lines iter.Seq[[]byte], pattern *regexp.Regexp) string {
	var items [][]byte
	for line := range lines {
		items = append(items, pattern.FindAll(line, -1)...)
	}
	return string(bytes.Join(items, []byte(", ")))
}

var itemPattern = regexp.MustCompile(`item:\d+:name|Name \d+|wrong`)
