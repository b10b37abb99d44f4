package main

// exchangeMutants take a database for another one, or a lock for the one that others have.
var exchangeMutants = []mutant{
	{
		name: "lock: of the directory that has the name", promise: "P6 two writers never write at once", file: "engine/manifest/lock.go",
		old: "if err == nil && vfs.SameFile(now, l.info) {", new: "if err == nil && (true || vfs.SameFile(now, l.info)) {",
		tests: "^TestLockOfReplacedDirectory$", quick: true,
	},
	{
		name: "log: not a copy's too", promise: "P8 a copy with hard links stays as it was", file: "engine/local/writer.go",
		old: "!manifest.IsLinked(now) && vfs.SameFile(now, w.segment)", new: "vfs.SameFile(now, w.segment)",
		tests: "^TestHardLinkedCopy$",
	},
	{
		name: "log: the one that is open", promise: "P4 what was answered is in the database", file: "engine/local/writer.go",
		old: "!manifest.IsLinked(now) && vfs.SameFile(now, w.segment)", new: "!manifest.IsLinked(now)",
		tests: "^(TestLawHandles|TestLockOfReplacedLog)$",
	},
	{
		name: "commit: to the state that was read", promise: "P6 a transaction is never committed to another state", file: "engine/local/records.go",
		old: "start.Rev < after.Rev || start.Rev == after.Rev && !start.Matches(after)", new: "start.Rev < after.Rev",
		tests: "^TestCommitToAnotherState$",
	},
	{
		name: "commit: to the history that was read", promise: "P6 a transaction is never committed to another state", file: "engine/local/records.go",
		old: "r.Prev != 0 && r.Prev != after.Sum {", new: "false {",
		tests: "^TestCommitToAnotherState$",
	},
	{
		name: "forget: what was set meanwhile stays", promise: "P1 what was answered stays", file: "engine/local/forget.go",
		old: "return at <= f.upTo && f.isErasable", new: "return f.isErasable",
		tests: "^TestLawForget$",
	},
	{
		name: "prune: not what is of a copy", promise: "P8 no backup of another database goes", file: "cmd/internal/session/backups.go",
		old: "b.Name == older.Name && b.Place.Saved(older.Place, older.Created)", new: "b.Name == older.Name",
		tests: "^TestScripts$",
	},
	{
		name: "repair: a record after a lost one", promise: "P8 a repair keeps what can be read", file: "engine/repair/keptlog.go",
		old: "NoSum: r.Count == 0, ", new: "",
		tests: "^TestRepairAgain$",
	},
	{
		name: "repair: what an earlier one has lost", promise: "P8 a repair keeps what can be read", file: "engine/repair/keptlog.go",
		old: "if r.Rev >= g.man.HistoryFrom {", new: "if false {",
		tests: "^TestRepairAgain$",
	},
}
