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

// setValue is the value of the sets that are measured.
var setValue = strings.Repeat("0123456789", 10)

// setOn overwrites a different key in each round, in a copy of a database.
func (b *bench) setOn(k *binary, name, source string) job {
	return b.setIn(k, b.copyTo(b.temp(k.hash+name), source))
}

// setIn is like setOn, but changes the database itself.
func (b *bench) setIn(k *binary, path string) job {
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

func (b *bench) sqliteSet() job {
	path := b.sqliteForWrites()
	return func(round int) (sample, error) {
		key := b.keyOfRound(round)
		check := sqlite(path, nil, "select value from kv where key='"+key+"'").answering(sameLines)
		return b.writing(func() {}, sqlite(path, writePragmas, upsert(key)), check)(round)
	}
}

func (b *bench) set() error {
	socket, stop := b.redis()
	err := b.measure(row{
		title: "one durable `set`",
		kvsh:  func(k *binary) job { return b.setOn(k, "fresh.kv", b.fresh(k)) },
		peers: []peer{
			{"sqlite3", b.sqliteSet},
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

func jobKey(i int) string { return fmt.Sprintf("job:%05d", i) }

// setLine returns line i of a script of sets, for kvsh and for sqlite3.
func setLine(i int) (kvsh, sql string) { return "set " + jobKey(i) + " " + setValue, upsert(jobKey(i)) }

// mixedLine is like setLine for equal parts of set, set --ttl, incr and del. sqlite3 stores no expiry.
func mixedLine(i int) (kvsh, sql string) {
	switch i % 4 {
	case 1:
		return "set --ttl 1h " + jobKey(i) + " " + setValue, upsert(jobKey(i))
	case 2:
		return "incr job:count", "insert into kv values('job:count',1) on conflict do update set value=value+1 returning value;"
	case 3:
		return "del " + jobKey(i-3), "delete from kv where key='" + jobKey(i-3) + "' returning 1;"
	}
	return setLine(i)
}

// setAndGetLines is like setLine, but also reads the key back.
func setAndGetLines(i int) (kvsh, sql string) {
	kvsh, sql = setLine(i)
	return kvsh + "\nget " + jobKey(i), sql + "\nselect value from kv where key='" + jobKey(i) + "';"
}

// script pipes writes into one process. Each is a durable transaction. kvsh shares an fsync among them, and sqlite3 does not,
// so the row also has sqlite3 with all of them in one transaction.
func (b *bench) script(name string, line func(i int) (kvsh, sql string), maxRatio float64) error {
	const n = 2000
	file := strings.ReplaceAll(name, " ", "-")
	sqliteWith := func(before, after string) func() job {
		return func() job {
			script := b.file(file+".sql", "", n, func(w io.Writer, i int) {
				_, sql := line(i)
				fmt.Fprintln(w, sql)
			})
			path := b.sqliteForWrites()
			reset := func() { b.sqliteForWrites() }
			check := sqlite(path, nil, "select * from kv where key glob 'job:*'").answering(sameLines)
			return b.writing(reset, sqlite(path, writePragmas, before, ".read "+script, after), check)
		}
	}
	return b.measure(row{
		title: withCommas(n) + " durable " + name + " in a script",
		kvsh: func(k *binary) job {
			script := b.file(file+".kvsh", "", n, func(w io.Writer, i int) {
				kvsh, _ := line(i)
				fmt.Fprintln(w, kvsh)
			})
			path, source := b.temp("script.kv"), b.fresh(k)
			check := k.command(path, "list", "-v", "--prefix", "job:").answering(sameLines)
			return b.writing(func() { b.copyTo(path, source) }, k.command(path).reading(script), check)
		},
		peers:  []peer{{"sqlite3", sqliteWith("", "")}, {"sqlite3 in one transaction", sqliteWith("begin", "commit")}},
		limits: []limit{{maxRatio, "sqlite3"}, {0, "sqlite3 in one transaction"}},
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

// importNotation imports a table from a German spreadsheet. DuckDB reads no thousands separators,
// so its query removes them.
func (b *bench) importNotation() error {
	const columns = "{id: 'text', customer: 'text', sold: 'date', total: 'text', items: 'integer', note: 'text'}"
	r := b.importRow("CSV with `--decimal` and `--dates`", b.ordersInGerman, func() string {
		return fmt.Sprintf("(select * replace (replace(replace(total, '.', ''), ',', '.') as total) from "+
			"read_csv('%s', header=true, auto_detect=false, delim=';', dateformat='%%d.%%m.%%Y', columns=%s))", b.ordersInGerman(), columns)
	}, "--decimal", ",", "--dates", "dmy")
	return b.measure(r)
}

func (b *bench) importJSON() error {
	return b.measure(b.importRow("JSON lines", b.ordersJSON, b.duckDBJSON))
}

// importRow compares with DuckDB twice. With a primary key it can look up an order, as kvsh can. Without one it only
// stores the columns.
func (b *bench) importRow(format string, file, tableFunction func() string, flags ...string) row {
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
			return b.creating(path, k.command(path, append([]string{"import", "--key", "id", file()}, flags...)...), sumItems(k, path))
		},
		peers:  []peer{duck("DuckDB", orderColumns), duck("DuckDB without an index", strings.Replace(orderColumns, " primary key", "", 1))},
		limits: []limit{{1, "DuckDB"}, {0, "DuckDB without an index"}},
		maxMiB: 256,
	}
}
