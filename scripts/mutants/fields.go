package main

// fieldMutants each drop a safety check of edit --set.
var fieldMutants = []mutant{
	{
		name: "edit --set: a concurrent write restarts the edit", promise: "no write is lost", file: "cmd/keys/edit_bulk.go",
		old: "return written == family && isInRange(key)", new: "return written != family && isInRange(key)",
		tests: "^TestLargeEditKeepsAConcurrentWrite$",
	},
	{
		name: "edit --set: a key that changed after the question stays", promise: "only confirmed keys are changed", file: "cmd/keys/edit_bulk.go",
		old: "case e.spares(old):", new: "case false:",
		tests: "^TestEditAsksAsDelDoes$",
	},
	{
		name: "edit --set: it asks again after a restore", promise: "only confirmed keys are changed", file: "cmd/keys/edit_bulk.go",
		old: "e.checkStore(s); err != nil", new: "e.checkStore(s); false",
		tests: "^TestEditAsksAsDelDoes$",
	},
	{
		name: "edit --set: a limit keeps a borrowed key", promise: "only confirmed keys are changed", file: "cmd/keys/bulk.go",
		old: "last = strings.Clone(e.Key)", new: "last = e.Key",
		tests: "^TestLimitedEditAfterCompaction$",
	},
	{
		name: "edit --set: a selection keeps its TTLs", promise: "a field changes alone", file: "cmd/keys/edit_bulk.go",
		old: "Value: changed, Expires: old.Expires}, nil)", new: "Value: changed}, nil)",
		tests: "^TestLawEditSetEqualsSetField$",
	},
	{
		name: "edit --set: a parallel scan refuses an unsafe condition", promise: "only what was meant is changed", file: "cmd/internal/query/scan.go",
		old: "err != nil || !mayRefuse {", new: "true {",
		tests: "^TestScripts$/^edit_fields$",
	},
}
