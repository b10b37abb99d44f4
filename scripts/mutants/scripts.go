package main

// scriptMutants break what a long script relies on.
var scriptMutants = []mutant{
	{
		name: "script: a command is placed at its first line", promise: "a killed script resumes exactly", file: "cmd/internal/shell/place.go",
		old: "c.Position().Line + laterLines", new: "c.Position().Line + 0*laterLines",
		tests: "^TestScripts$/^script_place$",
	},
	{
		name: "script: a line is done after its first command", promise: "a killed script resumes exactly", file: "cmd/internal/shell/place.go",
		old: "if t.commandsLeft > 0 {", new: "if t.commandsLeft < 0 {",
		tests: "^TestScripts$/^script_place$",
	},
}
