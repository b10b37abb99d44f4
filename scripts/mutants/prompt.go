package main

// promptMutants weaken the guards around the lines that the prompt corrects or asks about.
var promptMutants = []mutant{
	{
		name: "prompt: a named pipe is opened once", promise: "a corrected line acts once", file: "cmd/internal/shell/typed.go",
		old: " || writesToFIFO(s, source, c)", new: "",
		tests: "^TestNamedPipeIsOpenedOnce$",
	},
	{
		name: "prompt: the options of SET need capitals", promise: "the prompt never guesses a write", file: "cmd/internal/cmdline/meant.go",
		old: "options != strings.ToUpper(options)", new: `options == ""`,
		tests: "^TestPromptDoesNotGuess$",
	},
	{
		name: "prompt: hints do not run", promise: "the prompt never guesses a write", file: "cmd/internal/cmdline/meant.go",
		old: "applyRules(f.words, runRule)", new: "applyRules(f.words, hintRule, runRule)",
		tests: "^TestPromptDoesNotGuess$",
	},
	{
		name: "prompt: respelled commands may set secrets", promise: "no secret reaches the history file", file: "cmd/internal/cmdline/suggest_respell.go",
		old: "return takesValue(r.ours[0])", new: "return false",
		tests: "^TestRespelledSecretsStayOutOfHistory$",
	},
	{
		name: "prompt: undo N notices a write during its question", promise: "undo reverts only what was confirmed", file: "cmd/undo.go",
		old: "current != newest", new: "current < newest",
		tests: "^TestUndoOfSeveralAsks$",
	},
}
