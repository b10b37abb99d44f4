package main

// scriptMutants break what a long script relies on.
var scriptMutants = []mutant{
	{
		name: "script: a command is placed at its first line", promise: "a killed script resumes exactly", file: "cmd/internal/shell/place.go",
		old: "Line: end.Line", new: "Line: c.Position().Line",
		tests: "^TestScripts$/^script_place$",
	},
	{
		name: "script: a line is done after its first command", promise: "a killed script resumes exactly", file: "cmd/internal/shell/place.go",
		old: "if t.commandsLeft > 0 {", new: "if t.commandsLeft < 0 {",
		tests: "^TestScripts$/^script_place$",
	},
	{
		name: "script: keys with one hash are one key", promise: "a transaction keeps every write", file: "engine/disk/table/writebuffer.go",
		old: "if bytes.Equal(recordKey(record), ikey) {", new: "if bytes.Equal(ikey, ikey) {",
		tests: "^TestWriteBufferTellsCollidingKeysApart$",
	},
	{
		name: "script: a damaged table gets a filter", promise: "damage is reported", file: "engine/disk/table/bloom.go",
		old: "if err == nil {", new: "if err == nil || true {",
		tests: "^TestFilterHidesNoDamage$",
	},
}
