package main

// ageMutants let --older-than select keys that are not old.
var ageMutants = []mutant{
	{
		name: "age: an unknown time is not old", promise: "del deletes only what was meant", file: "cmd/internal/query/age.go",
		old: `written.Unix() >= startOf1971 && `, new: ``,
		tests: "^TestScripts$/^older_than$",
	},
	{
		name: "age: a large del spares a renewed key", promise: "del deletes only what was meant", file: "cmd/keys/del_bulk.go",
		old: `if !sel.IsOldEnough(&e) {`, new: `if false {`,
		tests: "^TestLawOlderThanSparesRenewedKeys$",
	},
	{
		name: "age: work spares a renewed key", promise: "del deletes only what was meant", file: "cmd/programs/internal/jobs/job.go",
		old: `w.queue.sel.IsOldEnough(&c.seen.entry) && `, new: ``,
		tests: "^TestScripts$/^older_than$",
	},
	{
		name: "age: 6m is refused", promise: "del deletes only what was meant", file: "cmd/internal/query/age.go",
		old: `times.CheckMinutes(text, span)`, new: `nil`,
		tests: "^TestScripts$/^older_than$",
	},
}
