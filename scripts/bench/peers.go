//go:build linux

package main

import (
	"fmt"
	"runtime"
	"slices"
)

// sqlite3 runs with the pragmas that an expert would choose for each kind of job.
var (
	// Scans read through a memory map, and sort in memory on all cores.
	scanPragmas = []string{
		"pragma mmap_size=2147418112", "pragma cache_size=-262144", "pragma temp_store=memory",
		fmt.Sprint("pragma threads=", runtime.NumCPU()),
	}

	// A bulk load into a new file needs no journal. It is still synced at the end.
	loadPragmas = []string{"pragma journal_mode=off", "pragma synchronous=full", "pragma cache_size=-262144", "pragma locking_mode=exclusive"}

	// Small writes go to a write-ahead log, and each is synced. The journal mode is stored in the database.
	writePragmas = []string{"pragma synchronous=full"}
)

const (
	createPairs   = "create table kv(key text primary key, value text) without rowid"
	orderColumns  = "id text primary key, customer text, city text, total double, items integer, note text"
	duckDBColumns = "{id: 'text', customer: 'text', city: 'text', total: 'double', items: 'integer', note: 'text'}"
)

// sqlite returns a command that runs statements after some pragmas, whose output is discarded.
func sqlite(path string, pragmas []string, statements ...string) command {
	return command{args: slices.Concat(
		[]string{"sqlite3", "-bail", "-tabs", path, ".output /dev/null"}, pragmas, []string{".output"}, statements)}
}

// sqlitePairs returns a database with the same keys and JSON values as in kvsh. It has no write-ahead log, which would
// make every one-shot read slower.
func (b *bench) sqlitePairs() string {
	return b.cached("pairs.db", func(path string) {
		b.do(sqlite(path, loadPragmas, "create temp table lines(line text)", ".import "+b.ordersJSON()+" lines", createPairs,
			"insert into kv select line->>'id', json_remove(line, '$.id') from lines order by 1"))
	})
}

// sqliteImport returns a command that loads the CSV file into a table with a column for each field.
func (b *bench) sqliteImport(path string) command {
	return sqlite(path, loadPragmas, "create table orders("+orderColumns+") without rowid", ".import --csv --skip 1 "+b.ordersCSV()+" orders")
}

// onPairs is sqlite3 with a query of the JSON values.
func (b *bench) onPairs(query string, f answerFunc) peer {
	return peer{"sqlite3", func() job { return sqlite(b.sqlitePairs(), scanPragmas, query).answering(f).job() }}
}

// onSQLiteColumns is sqlite3 with a query of a table that has real columns.
func (b *bench) onSQLiteColumns(query string, f answerFunc) peer {
	return peer{"sqlite3 on columns", func() job {
		path := b.cached("columns.db", func(path string) { b.do(b.sqliteImport(path)) })
		return sqlite(path, scanPragmas, query).answering(f).job()
	}}
}

// duckDB returns a command that runs SQL and prints tab-separated rows.
func duckDB(path, sql string) command {
	return command{args: []string{"duckdb", "-bail", "-list", "-separator", "\t", "-noheader", path, sql}}
}

// duckDBJSON returns a table function that reads the JSON lines. DuckDB is given the types, so that it need not sample the file.
func (b *bench) duckDBJSON() string {
	return fmt.Sprintf("read_json('%s', format='newline_delimited', columns=%s)", b.ordersJSON(), duckDBColumns)
}

// duckDBCSV is like duckDBJSON for the CSV file.
func (b *bench) duckDBCSV() string {
	return fmt.Sprintf("read_csv('%s', header=true, auto_detect=false, columns=%s)", b.ordersCSV(), duckDBColumns)
}

// onJSONLines is DuckDB with a query in which orders is the file of JSON lines.
func (b *bench) onJSONLines(query string, f answerFunc) peer {
	return peer{"DuckDB", func() job {
		return duckDB(":memory:", "create view orders as from "+b.duckDBJSON()+"; "+query).answering(f).job()
	}}
}

// onCSV is DuckDB with a query in which orders is the CSV file.
func (b *bench) onCSV(query string, f answerFunc) peer {
	return peer{"DuckDB", func() job {
		return duckDB(":memory:", "create view orders as from "+b.duckDBCSV()+"; "+query).answering(f).job()
	}}
}

// onDuckDBColumns is DuckDB with a query of its own table.
func (b *bench) onDuckDBColumns(query string, f answerFunc) peer {
	return peer{"DuckDB on columns", func() job {
		path := b.cached("columns.duckdb", func(path string) { b.do(duckDB(path, "create table orders as from "+b.duckDBJSON())) })
		return duckDB(path, query).answering(f).job()
	}}
}

// redis starts an empty server that syncs every write.
func (b *bench) redis() (socket string, stop func() error) {
	socket = b.temp("redis.sock")
	if b.noPeers {
		return socket, func() error { return nil }
	}
	return socket, b.listen(socket, "redis-server", "--port", "0", "--unixsocket", socket, "--dir", b.scratch,
		"--appendonly", "yes", "--appendfsync", "always", "--save", "")
}
