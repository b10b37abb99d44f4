//go:build linux

package main

// mainRows are the jobs that users notice. They run by default.
var mainRows = []namedRow{
	{"get", (*bench).getFresh},
	{"get-reloaded", (*bench).getReloaded},
	{"get-script", func(b *bench) error { return b.getAfter("a script of 48,000 sets", b.scripted) }},
	{"get-restore", func(b *bench) error { return b.getAfter("`restore`", b.restored) }},
	{"get-serve", func(b *bench) error { return b.getBesideServer(1) }},
	{"get-serve50", func(b *bench) error { return b.getBesideServer(50) }},
	{"get-cold", (*bench).getCold},
	{"lookups", (*bench).lookups},
	{"undo", (*bench).undo},
	{"restore", (*bench).restore},
	{"count", (*bench).countFresh},
	{"count-script", func(b *bench) error { return b.countAfter("a script of 48,000 sets", b.scripted) }},
	{"count-restore", func(b *bench) error { return b.countAfter("`restore`", b.restored) }},
	{"count-serve", (*bench).countBesideServer},
	{"count-cold", (*bench).countCold},
	{"count-csv", (*bench).countInCSV},
	{"sum", (*bench).sum},
	{"stats", (*bench).stats},
	{"grep-i", func(b *bench) error { return b.grep("`grep -i`", "-i", "urgent") }},
	{"grep-or", func(b *bench) error { return b.grep("`grep` with two alternatives", "refund|damaged") }},
	{"sort", (*bench).sort},
	{"top", (*bench).top},
	{"export", (*bench).export},
	{"set", (*bench).set},
	{"script", func(b *bench) error { return b.script("sets", setLine, 0.1) }},
	{"script-mixed", func(b *bench) error { return b.script("mixed writes", mixedLine, 0.2) }},
	{"script-reads", func(b *bench) error { return b.script("sets, each with a get,", setAndGetLines, 0.2) }},
	{"serve", (*bench).serve},
	{"import-csv", (*bench).importCSV},
	{"import-jsonl", (*bench).importJSON},
}

// extraRows run only on request. They show whether a change has made something else slower.
var extraRows = []namedRow{
	{"start", (*bench).start},
	{"set-script", (*bench).setAfterScript},
	{"incr", (*bench).manyIncrs},
	{"set-history", (*bench).setWithHistory},
	{"sync-first", (*bench).firstSync},
	{"sync-changed", (*bench).syncChanged},
	{"send-nothing", (*bench).sendNothing},
	{"log-key", (*bench).logOfKey},
	{"greeting", (*bench).greeting},
	{"suffix", (*bench).suffix},
	{"queue", (*bench).queue},
	{"check", (*bench).check},
	{"snapshot", (*bench).saveSnapshot},
	{"snapshot-encrypted", (*bench).saveEncrypted},
	{"memory-small", (*bench).memoryOfSmallValues},
	{"memory-large", (*bench).memoryOfLargeValues},
	{"go-write", (*bench).goWrites},
	{"go-read", (*bench).goReads},
}
