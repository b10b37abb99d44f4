package main

// startMutants weaken the care with which kvsh treats a database that is new, or seems to be.
var startMutants = []mutant{
	{
		name: "start: an empty stand-in is not backed up", promise: "restore finds the lost data", file: "cmd/recovery/snapshot_lost.go",
		old: "if !ok || wasEmptyToo {", new: "if !ok || wasEmptyToo || true {",
		tests: "^TestScripts$/^init_after_loss$",
	},
	{
		name: "start: uncommitted writes are not to be removed", promise: "a hint destroys nothing", file: "cmd/internal/session/empty_target.go",
		old: "len(remnants) > 0", new: "len(remnants) < 0",
		tests: "^TestScripts$/^init_after_loss$",
	},
	{
		name: "start: an occupied directory is not empty", promise: "no database is taken for empty", file: "cmd/internal/dbconn/strict.go",
		old: "if dbpath.IsOccupied(key.Path) {", new: "if dbpath.IsOccupied(key.Path) && false {",
		tests: "^TestScripts$/^strict_occupied$",
	},
	{
		name: "start: a write that changes nothing is a read", promise: "no database is taken for empty", file: "cmd/internal/dbconn/strict.go",
		old: "return cmp.Or(c.CheckMayBeNew(), err)", new: "return cmp.Or(nil, err)",
		tests: "^TestScripts$/^strict_occupied$",
	},
	{
		name: "start: an import keeps the chosen history.keep", promise: "history is kept no longer than asked", file: "cmd/internal/dbconn/archive.go",
		old: `"") == "" &&`, new: `"") != "?" &&`,
		tests: "^TestScripts$/^init_import$",
	},
}
