//go:build linux

package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
)

// randomSets is a script that sets random keys, in a database that has one key. sqlite3 always runs
// it as one transaction.
type randomSets struct {
	*bench
	name  string // of its files
	count int
	value func(i int) string
}

func randomKey(i int) string { return fmt.Sprintf("key:%016x", rand.NewPCG(1, uint64(i)).Uint64()) }

func (s randomSets) inKvsh(flags ...string) func(*binary) job {
	return func(k *binary) job {
		script := s.file(s.name+".kvsh", "", s.count, func(w io.Writer, i int) { fmt.Fprintln(w, "set", randomKey(i), s.value(i)) })
		path := s.temp("random.kv")
		reset := func() {
			s.must(remove(path))
			s.do(k.command(path, "set", "first", setValue))
		}
		return s.writing(reset, k.command(path, flags...).reading(script), k.command(path, "list", "-v").answering(sameLines))
	}
}

// The sizes of sqlite3's page cache. With the large one, it writes each page only once.
const (
	defaultCache = "pragma cache_size=-2000"
	largeCache   = "pragma cache_size=-262144"
)

func (s randomSets) inSqlite(cache string) func() job {
	return func() job {
		script := s.file(s.name+".sql", "", s.count, func(w io.Writer, i int) {
			fmt.Fprintf(w, "insert or replace into kv values('%s','%s');\n", randomKey(i), s.value(i))
		})
		path := s.temp("random.db")
		reset := func() {
			s.must(remove(path))
			s.do(sqlite(path, nil, "pragma journal_mode=wal", createPairs, upsert("first")))
		}
		write := sqlite(path, writePragmas, cache, "begin", ".read "+script, "commit")
		return s.writing(reset, write, sqlite(path, nil, "select * from kv").answering(sameLines))
	}
}

// atomicScript sets long values in one transaction.
func (b *bench) atomicScript() error {
	sets := randomSets{b, "random", b.values / 10, func(int) string { return setValue }}
	return b.measure(row{
		title:  withCommas(sets.count) + " sets of random keys in one transaction",
		kvsh:   sets.inKvsh("--atomic"),
		peers:  []peer{{"sqlite3", sets.inSqlite(largeCache)}},
		limits: []limit{{0, "sqlite3"}},
	})
}

func (b *bench) atomicSets() error {
	r := b.shortSetsRow("with `--atomic`", 1, "--atomic")
	r.maxMiB = 400_000_000 >> 20
	return b.measure(r)
}

func (b *bench) separateSets() error {
	return b.measure(b.shortSetsRow("that commit one by one", 1.5))
}

// shortSetsRow sets values so short that a million of them fit in one transaction.
func (b *bench) shortSetsRow(how string, maxRatio float64, flags ...string) row {
	const usual, tuned = "sqlite3 in one transaction", "the same with a cache of 256 MiB"
	sets := randomSets{b, "random-short", b.values, strconv.Itoa}
	return row{
		title:  withCommas(sets.count) + " short sets of random keys " + how,
		kvsh:   sets.inKvsh(flags...),
		peers:  []peer{{usual, sets.inSqlite(defaultCache)}, {tuned, sets.inSqlite(largeCache)}},
		limits: []limit{{maxRatio, usual}, {0, tuned}},
	}
}
