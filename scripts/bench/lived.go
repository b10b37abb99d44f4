//go:build linux

package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
)

// A database that has been lived in has many small commits instead of one import. sqlite3 gets the same writes as an audit table.

// livedCommits returns the number of commits in that database.
func (b *bench) livedCommits() int { return b.values / 2 }

// livedWrite returns commit i: a hot counter, a record, a session with a TTL, or a job that is added or deleted. An empty value is
// a delete.
func (b *bench) livedWrite(i int) (key, value, flags string) {
	r := rand.New(rand.NewPCG(1, uint64(i)))
	switch turn := i % 8; {
	case i%(b.livedCommits()/16*8) == 8:
		return "config:theme", fmt.Sprint("theme-", i), ""
	case turn < 2:
		return "hits", strconv.Itoa(i), ""
	case turn < 5:
		user := r.IntN(b.livedCommits() / 10)
		return fmt.Sprintf("user:%d:profile", user), fmt.Sprintf(`{"name":"User %d","seen":%d}`, user, i), ""
	case turn == 5:
		return fmt.Sprintf("session:%012x", r.Uint64()>>16), "open", "--ttl 30d"
	case turn == 6:
		return jobKey(i), fmt.Sprintf(`{"mail":%d}`, i), ""
	}
	return jobKey(i - 1), "", ""
}

func (b *bench) livedIn(k *binary) string {
	k = b.maker(k)
	return b.cached(k.hash+"-lived.kv", func(path string) {
		script := b.file("lived.kvsh", "", b.livedCommits(), func(w io.Writer, i int) {
			key, value, flags := b.livedWrite(i)
			if value == "" {
				fmt.Fprintln(w, "del", key)
			} else {
				fmt.Fprintln(w, "set", flags, key, value)
			}
		})
		b.do(k.command(path).reading(script))
	})
}

// audited returns a sqlite3 database with the current values and an audit table.
func (b *bench) audited() string {
	return b.cached("audit.db", func(path string) {
		rows := b.file("audit.tsv", "", b.livedCommits(), func(w io.Writer, i int) {
			key, value, _ := b.livedWrite(i)
			fmt.Fprintf(w, "%d\t%d\tuser@host\t%s\t%s\n", i+1, 1_800_000_000+i, key, value)
		})
		b.do(sqlite(path, loadPragmas, createPairs,
			"create table audit(rev integer primary key, time integer, author text, key text, value text)", ".import "+rows+" audit",
			"insert into kv select key, value from (select key, value, max(rev) from audit group by key) where value != ''"))
	})
}

func (b *bench) auditedWithIndexes() string {
	return b.cached("audit-indexed.db", func(path string) {
		b.copyTo(path, b.audited())
		b.do(sqlite(path, loadPragmas, "create index by_key on audit(key)", "create index by_author on audit(author)"))
	})
}

// besideAudit completes a row with both sqlite3 databases, and measures it.
func (b *bench) besideAudit(r row, on func(path string) job) error {
	r.peers = []peer{
		{"sqlite3", func() job { return on(b.audited()) }},
		{"indexed", func() job { return on(b.auditedWithIndexes()) }},
	}
	r.limits = []limit{{0, "sqlite3"}, {0, "indexed"}}
	return b.measure(r)
}

// lived measures the commands that read the log. The programs must list the same revisions in the same order.
// withExtras adds the variants that the manual leaves out.
func (b *bench) lived(withExtras bool) error {
	newestFirst := func(where string) string { return "select * from audit where " + where + " order by rev desc" }
	last := b.livedCommits()
	behind := min(1000, last)
	first := last - behind + 1
	for _, c := range []struct {
		title   string
		words   []string
		sql     string
		answer  answerFunc
		isExtra bool
	}{
		{"`log`", []string{"log"}, newestFirst("true"), sameKeys, false},
		{"`log --json`", []string{"log", "--json"}, newestFirst("true"), sameRevisions, true},
		{"`log --key`, a rare key", []string{"log", "--key", "config:theme"}, newestFirst("key = 'config:theme'"), sameKeys, false},
		{"`log --suffix`", []string{"log", "--suffix", ":theme"}, newestFirst("key glob '*:theme'"), sameKeys, true},
		{
			"`log -f`, " + withCommas(behind) + " commits behind",
			[]string{"log", "-f", fmt.Sprint(first, "..", last)},
			fmt.Sprint("select * from audit where rev >= ", first), sameKeys, false,
		},
		{"`history`, a rare key", []string{"history", "config:theme"}, newestFirst("key = 'config:theme'"), sameKeys, false},
		{"`history`, a hot key", []string{"history", "hits"}, newestFirst("key = 'hits'"), sameKeys, false},
		{"`check --deep`", []string{"check", "--deep"}, "pragma integrity_check", nil, false},
	} {
		if c.isExtra && !withExtras {
			continue
		}
		r := row{title: c.title, kvsh: func(k *binary) job { return k.command(b.livedIn(k), c.words...).answering(c.answer).job() }}
		mode := ".mode tabs"
		if slices.Contains(c.words, "--json") {
			mode = ".mode json"
		}
		err := b.besideAudit(r, func(path string) job { return sqlite(path, scanPragmas, mode, c.sql).answering(c.answer).job() })
		if err != nil {
			return err
		}
	}
	size := row{title: "size on disk", unit: unit{name: " MiB"}, once: true, kvsh: func(k *binary) job { return diskSize(b.livedIn(k)) }}
	return b.besideAudit(size, diskSize)
}

// diskSize returns a job whose figure is the size of a database in MiB.
func diskSize(path string) job {
	return func(int) (s sample, err error) {
		err = eachFile(path, func(f *os.File) error {
			info, err := f.Stat()
			if err == nil {
				s.value += float64(info.Size()) / (1 << 20)
			}
			return err
		})
		return s, err
	}
}
