//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// writing returns a job for a command that changes a database. reset, which is not timed, prepares the database for each
// round. The answer comes from check, which reads the result back after the first round.
func (b *bench) writing(reset func(), write, check command) job {
	return func(round int) (sample, error) {
		reset()
		if b.err != nil {
			return sample{}, b.err
		}
		s, err := write.run()
		if err != nil || round > 0 {
			return s, err
		}
		checked, err := check.run()
		s.answer = checked.answer
		return s, err
	}
}

// creating is like writing for a command that creates the database at path.
func (b *bench) creating(path string, write, check command) job {
	return b.writing(func() { b.must(remove(path)) }, write, check)
}

// sumItems returns a command whose answer depends on every order in a database.
func sumItems(k *binary, path string) command {
	return k.command(path, "sum", "items").answering(sameFigures(1))
}

const sumItemsSQL = "select sum(items) from orders"

// undo reverts a transaction that has deleted a tenth of the keys.
func (b *bench) undo() error {
	deleted := b.values / 10
	undo := func(k *binary, source string) job {
		path := b.temp("undo.kv")
		return b.writing(func() {
			b.copyTo(path, source)
			b.do(k.command(path, "del", "-y", "--to", orderKey(deleted)))
		}, k.command(path, "undo"), k.command(path, "list", "-v", "--to", orderKey(deleted)).answering(sameLines))
	}
	return b.measure(row{
		title:     fmt.Sprintf("`undo` of %s deletes after `restore`", withCommas(deleted)),
		kvsh:      func(k *binary) job { return undo(k, b.restored(k)) },
		baselines: []baseline{{"fresh", func(k *binary) job { return undo(k, b.fresh(k)) }}},
		limits:    []limit{{1.2, "fresh"}},
	})
}

func (b *bench) restore() error {
	path := b.temp("restored.kv")
	return b.measure(row{
		title: "`restore`",
		kvsh: func(k *binary) job {
			return b.creating(path, k.command(path, "restore", b.snapshot(k)), sumItems(k, path))
		},
	})
}

// setValue is the value of the sets that are measured.
var setValue = strings.Repeat("0123456789", 10)

// setOn overwrites a different key in each round, in a copy of a database.
func (b *bench) setOn(k *binary, name, source string) job {
	path := b.copyTo(b.temp(k.hash+name), source)
	return func(round int) (sample, error) {
		key := b.keyOfRound(round)
		return b.writing(func() {}, k.command(path, "set", key, setValue), k.command(path, "get", key).answering(sameLines))(round)
	}
}

// sqliteForWrites returns a copy of the database in write-ahead log mode.
func (b *bench) sqliteForWrites() string {
	path := b.copyTo(b.temp("writes.db"), b.sqlitePairs())
	b.do(sqlite(path, nil, "pragma journal_mode=wal"))
	return path
}

func upsert(key string) string {
	return fmt.Sprintf("insert or replace into kv values('%s','%s');", key, setValue)
}

func (b *bench) set() error {
	socket, stop := b.redis()
	err := b.measure(row{
		title: "one durable `set`",
		kvsh:  func(k *binary) job { return b.setOn(k, "fresh.kv", b.fresh(k)) },
		peers: []peer{
			{"sqlite3", func() job {
				path := b.sqliteForWrites()
				return func(round int) (sample, error) {
					key := b.keyOfRound(round)
					check := sqlite(path, nil, "select value from kv where key='"+key+"'").answering(sameLines)
					return b.writing(func() {}, sqlite(path, writePragmas, upsert(key)), check)(round)
				}
			}},
			{"redis-cli", func() job {
				redis := func(words ...string) command {
					return command{args: append([]string{"redis-cli", "-s", socket}, words...)}
				}
				return b.writing(func() {}, redis("set", "key", setValue), redis("get", "key").answering(sameLines))
			}},
		},
		limits: []limit{{0.9, "sqlite3"}},
	})
	return errors.Join(err, stop())
}

// script pipes sets into one process. Each set is a durable transaction.
func (b *bench) script() error {
	const n = 2000
	key := func(i int) string { return fmt.Sprintf("job:%05d", i) }
	return b.measure(row{
		title: withCommas(n) + " durable sets in a script",
		kvsh: func(k *binary) job {
			script := b.file("sets.kvsh", "", n, func(w io.Writer, i int) { fmt.Fprintln(w, "set", key(i), setValue) })
			path, source := b.temp("script.kv"), b.fresh(k)
			check := k.command(path, "list", "-v", "--prefix", "job:").answering(sameLines)
			return b.writing(func() { b.copyTo(path, source) }, k.command(path).reading(script), check)
		},
		peers: []peer{{"sqlite3", func() job {
			script := b.file("sets.sql", "", n, func(w io.Writer, i int) { fmt.Fprintln(w, upsert(key(i))) })
			path := b.sqliteForWrites()
			reset := func() { b.sqliteForWrites() }
			check := sqlite(path, nil, "select * from kv where key glob 'job:*'").answering(sameLines)
			return b.writing(reset, sqlite(path, writePragmas, ".read "+script), check)
		}}},
		limits: []limit{{0, "sqlite3"}},
	})
}

func (b *bench) importCSV() error {
	r := b.importRow("CSV", b.ordersCSV, b.duckDBCSV)
	r.peers = append(r.peers, peer{"sqlite3", func() job {
		path := b.temp("import.db")
		return b.creating(path, b.sqliteImport(path), sqlite(path, nil, sumItemsSQL).answering(sameFigures(1)))
	}})
	return b.measure(r)
}

func (b *bench) importJSON() error {
	return b.measure(b.importRow("JSON lines", b.ordersJSON, b.duckDBJSON))
}

// importRow compares with DuckDB twice. With a primary key it can look up an order, as kvsh can. Without one it only
// stores the columns.
func (b *bench) importRow(format string, file, tableFunction func() string) row {
	duck := func(name, columns string) peer {
		return peer{name, func() job {
			path := b.temp("import.duckdb")
			load := fmt.Sprintf("create table orders(%s); insert into orders from %s; checkpoint", columns, tableFunction())
			return b.creating(path, duckDB(path, load), duckDB(path, sumItemsSQL).answering(sameFigures(1)))
		}}
	}
	return row{
		title: "`import --key` of " + format,
		kvsh: func(k *binary) job {
			path := b.temp("import.kv")
			return b.creating(path, k.command(path, "import", "--key", "id", file()), sumItems(k, path))
		},
		peers:  []peer{duck("DuckDB", orderColumns), duck("DuckDB without an index", strings.Replace(orderColumns, " primary key", "", 1))},
		limits: []limit{{1, "DuckDB"}, {0, "DuckDB without an index"}},
		maxMiB: 256,
	}
}
