//go:build linux

package main

import (
	"errors"
	"slices"
	"strings"
)

// sqliteWithZstd is the peer that backs up a sqlite3 database as a compressed copy.
const sqliteWithZstd = "sqlite3 with zstd"

// These scripts do with sqlite3 and zstd what kvsh does with a snapshot. Each reads $1 and durably writes $2.
const (
	zstdSave    = `sqlite3 "$1" ".backup '$2.db'" && zstd -q -1 -T0 --rm "$2.db" -o "$2" && sync "$2" && zstd -q -t "$2"`
	zstdRestore = `zstd -q -d "$1" -o "$2" && sync "$2"`
)

func shellScript(script, from, to string) command {
	return command{args: []string{"sh", "-c", script, "sh", from, to}}
}

// sqliteBackup returns a compressed copy of sqlitePairs.
func (b *bench) sqliteBackup() string {
	return b.cached("pairs.db.zst", func(path string) { b.do(shellScript(zstdSave, b.sqlitePairs(), path)) })
}

const sumItemsOfPairs = "select sum(value->>'items') from kv"

func commandTitle(words []string) string { return "`" + strings.Join(words, " ") + "`" }

// saveSnapshot measures a command that takes the name of a new snapshot as its last word.
func (b *bench) saveSnapshot(words ...string) error {
	path := b.temp("saved.kvs")
	return b.measure(row{
		title: commandTitle(words),
		kvsh: func(k *binary) job {
			return b.creating(path, k.command(b.fresh(k), slices.Concat(words, []string{path})...), sumItems(k, path))
		},
		peers: []peer{{sqliteWithZstd, func() job {
			check := shellScript(zstdRestore+` && sqlite3 "$2" "`+sumItemsOfPairs+`"`, path, b.temp("unpacked.db"))
			return b.creating(path, shellScript(zstdSave, b.sqlitePairs(), path), check.answering(sameFigures(1)))
		}}},
		limits: []limit{{1, sqliteWithZstd}},
	})
}

func (b *bench) saveEncrypted() error {
	plain, encrypted := b.temp("plain.kvs"), b.temp("encrypted.kvs.age")
	withIdentity := func(c command) command {
		c.args = append([]string{"env", "KVSH_IDENTITY=" + b.temp("identity")}, c.args...)
		return c
	}
	return b.measure(row{
		title: "`snapshot save --encrypt-to`",
		kvsh: func(k *binary) job {
			save := k.command(b.fresh(k), "snapshot", "save", "--encrypt-to", "self", encrypted)
			reset := func() { b.must(errors.Join(remove(encrypted), remove(encrypted+".sha256"))) }
			return b.writing(reset, withIdentity(save), withIdentity(sumItems(k, encrypted)))
		},
		baselines: []baseline{{"plain", func(k *binary) job {
			return b.creating(plain, k.command(b.fresh(k), "snapshot", "save", plain), sumItems(k, plain))
		}}},
		limits: []limit{{0, "plain"}},
	})
}

func (b *bench) verifySnapshot() error {
	return b.measure(row{
		title: "`snapshot verify`",
		kvsh: func(k *binary) job {
			return command{args: []string{k.path, "snapshot", "verify", b.snapshot(k)}}.job()
		},
		peers: []peer{{sqliteWithZstd, func() job {
			return command{args: []string{"zstd", "-q", "-t", b.sqliteBackup()}}.job()
		}}},
		limits: []limit{{0, sqliteWithZstd}},
	})
}

func (b *bench) restore() error {
	path := b.temp("restored.kv")
	return b.measure(row{
		title: "`restore`",
		kvsh: func(k *binary) job {
			return b.creating(path, k.command(path, "restore", b.snapshot(k)), sumItems(k, path))
		},
		peers: []peer{{sqliteWithZstd, func() job {
			check := sqlite(path, nil, sumItemsOfPairs).answering(sameFigures(1))
			return b.creating(path, shellScript(zstdRestore, b.sqliteBackup(), path), check)
		}}},
		limits: []limit{{0, sqliteWithZstd}},
	})
}

// check compares a command with sqlite3's check of its B-trees, which have no checksums.
func (b *bench) check(words ...string) error {
	return b.measure(row{
		title:  commandTitle(words),
		kvsh:   b.onFresh(nil, words...),
		peers:  []peer{b.onPairs("pragma integrity_check", nil)},
		limits: []limit{{0, "sqlite3"}},
	})
}
