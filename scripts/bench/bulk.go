//go:build linux

package main

import (
	"fmt"
	"io"
	"iter"
	"regexp"
	"strings"
)

// These rows run small commands after large commits, whose size should not matter.

const nightlyImports = 7

// A bulkState is a database after large commits, in kvsh and in sqlite3.
type bulkState struct {
	name  string // in file names
	title string
	fill  func(k *binary, path string)
	sql   []string
}

// A bulkJob is a command that reads a bulkState.
type bulkJob struct {
	title string
	args  []string
	sql   string
}

// logAfterImports searches the log of a table that is imported each night, with new values in all
// rows. sqlite3 stores the size of each commit, and has indexes on the revision and on the key.
func (b *bench) logAfterImports() error {
	rows := b.values * 3 / 10
	state := bulkState{
		name:  "nightly",
		title: fmt.Sprintf("%d imports of %s rows", nightlyImports, withCommas(rows)),
		fill: func(k *binary, path string) {
			for night := 1; night <= nightlyImports; night++ {
				b.do(k.command(path, "import", b.itemsCSV(rows, night)))
			}
		},
		sql: []string{
			"create table commits(rev integer primary key, time, author, size)",
			fmt.Sprintf("insert into commits select value, 1800000000, 'user@host', %d from generate_series(1, %d)", rows, nightlyImports),
			"create table audit(rev integer, key text, value text, primary key(rev, key)) without rowid",
			fmt.Sprintf("insert into audit select rev, printf('item:%%08d', value), 'night' || rev from commits, generate_series(0, %d)", rows-1),
			"create index by_key on audit(key, rev)",
		},
	}
	key := fmt.Sprintf("item:%08d", rows/2)
	return b.measureBulk(state, bulkJob{
		title: "`log --oneline`",
		args:  []string{"log", "--oneline", "-m", "pretty"},
		sql: `select rev, time, author, (select group_concat(key, ' ') from (select key from audit a where a.rev = c.rev order by key limit 3)),
			(size - 3) || ' more' from commits c order by rev desc`,
	}, bulkJob{
		title: "`log --prefix` of one key",
		args:  []string{"log", "--prefix", key},
		sql:   "select rev, time, author, key, value from audit indexed by by_key join commits using(rev) where key glob '" + key + "*' order by rev desc",
	})
}

// listAfterLargeDelete lists the first keys after the first 89% have been deleted.
func (b *bench) listAfterLargeDelete() error {
	deleted := b.values * 89 / 100
	firstLeft := fmt.Sprintf("item:%08d", deleted)
	state := bulkState{
		name:  "deleted",
		title: fmt.Sprintf("a delete of %s keys", withCommas(deleted)),
		fill: func(k *binary, path string) {
			b.do(k.command(path, "import", b.itemsCSV(b.values, 1)), k.command(path, "del", "-y", "--to", firstLeft))
		},
		sql: []string{
			"create table kv(key text primary key, value text) without rowid",
			fmt.Sprintf("insert into kv select printf('item:%%08d', value), 'night1' from generate_series(0, %d)", b.values-1),
			"delete from kv where key < '" + firstLeft + "'",
		},
	}
	return b.measureBulk(state, bulkJob{"`list -n 10`", []string{"list", "-n", "10"}, "select key from kv order by key limit 10"})
}

func (b *bench) itemsCSV(rows, night int) string {
	return b.file(fmt.Sprintf("items-%d-night%d.csv", rows, night), "key,value\n", rows, func(w io.Writer, i int) {
		fmt.Fprintf(w, "item:%08d,night%d\n", i, night)
	})
}

// measureBulk measures each job as the commits have left the database, and again after compact.
func (b *bench) measureBulk(state bulkState, jobs ...bulkJob) error {
	filled := func(k *binary) string {
		return b.cached(k.hash+"-"+state.name+".kv", func(path string) { state.fill(k, path) })
	}
	compacted := func(k *binary) string {
		return b.cached(k.hash+"-"+state.name+"-compacted.kv", func(path string) {
			b.copyTo(path, filled(k))
			b.do(k.command(path, "compact"))
		})
	}
	measure := func(j bulkJob, after string, database func(*binary) string) error {
		onSQLite := func() job {
			path := b.cached(state.name+".db", func(path string) { b.do(sqlite(path, loadPragmas, strings.Join(state.sql, ";"))) })
			return command{args: []string{"sqlite3", "-readonly", "-tabs", path, j.sql}, answer: sameBulkItems}.job()
		}
		return b.measure(row{
			title:  j.title + " after " + after,
			kvsh:   func(k *binary) job { return k.command(database(b.maker(k)), j.args...).answering(sameBulkItems).job() },
			peers:  []peer{{"sqlite3", onSQLite}},
			limits: []limit{{3, "sqlite3"}},
		})
	}

	for _, j := range jobs {
		if err := measure(j, state.title, filled); err != nil {
			return err
		}
		if err := measure(j, state.title+" and `compact`", compacted); err != nil {
			return err
		}
	}
	return nil
}

// sameBulkItems compares the keys, the values and the counts that the lines mention.
func sameBulkItems(lines iter.Seq[[]byte]) string {
	return matchesIn(lines, regexp.MustCompile(`item:\d+|night\d|\d+ more`))
}
