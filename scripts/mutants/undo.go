package main

// undoMutants let an undo of a range revert more than the user has named, or hide what it has kept.
var undoMutants = []mutant{
	{
		name: "undo: a limit selects the keys", promise: "keys outside --prefix stay", file: "engine/history/revert.go",
		old: "if !u.selects(family, key) {", new: "if false {",
		tests: "^TestUndoOfRangesAgainstModel$",
	},
	{
		name: "undo: a limit stays in its family", promise: "a key of the same name in another family stays", file: "engine/history/undo.go",
		old: "(family == u.opts.Family && u.opts.Selects(key))", new: "u.opts.Selects(key)",
		tests: "^TestUndoOfRangesAgainstModel$",
	},
	{
		name: "undo: --author ends with the range", promise: "the author's later writes stay", file: "engine/history/author.go",
		old: "if rev > u.result.UpTo {", new: "if rev > u.result.UpTo && u.mergesRange() {",
		tests: "^TestUndoOfRangesAgainstModel$",
	},
	{
		name: "undo: --author refuses a range beyond the newest revision", promise: "a mistyped end reverts nothing", file: "engine/history/author.go",
		old: "last := max(after, u.lastOfRange())", new: "last := after",
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: an equal value is a change", promise: "an ordinary write is never taken for an undo", file: "engine/history/revert.go",
		old: "return n.rev == newest.Rev, err", new: "return true || n.rev == 0, err",
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: only the value that the range left is put back", promise: "an undo that restored a later write is a change", file: "engine/history/revert.go",
		old: "if !sameAt(tx.Now(), newest, asLeft) {", new: "if false {",
		tests: "^TestUndoOfRangesAgainstModel$",
	},
	{
		name: "undo: keep names the keys", promise: "no key is kept in silence", file: "engine/history/revert.go",
		old: "u.result.Kept = append(u.result.Kept, ChangedKey{family, key, rev})", new: "_ = rev",
		tests: "^TestLawUndoOfRanges$",
	},
	{
		name: "undo: a limited undo is noted as partial", promise: "--again skips no revision that is partly in effect", file: "engine/history/note.go",
		old: "case u.opts.Selects != nil || mayKeepKeys:", new: "case mayKeepKeys:",
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: keep is noted as partial", promise: "--again skips no revision that is partly in effect", file: "engine/history/note.go",
		old: "case u.opts.Selects != nil || mayKeepKeys:", new: "case u.opts.Selects != nil || (mayKeepKeys && false):",
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: a partial undo is not one author's", promise: "an undone write stays undone", file: "engine/history/note.go",
		old: "return n.upTo + 1", new: "return n.upTo",
		tests: "^TestUndoOfRangesAgainstModel$",
	},
	{
		name: "undo: a count needs -y", promise: "undo reverts only what was meant", file: "cmd/history/undo_confirm.go",
		old: `if o.Last < 2 {`, new: `if true {`,
		tests: "^TestScripts$/^undo_confirm$",
	},
	{
		name: "undo: another author needs -y", promise: "undo reverts only what was meant", file: "cmd/history/undo_confirm.go",
		old: `|| !s.IsByAnother(commit)`, new: `|| true`,
		tests: "^TestScripts$/^undo_confirm$",
	},
	{
		name: "undo: another family is refused", promise: "undo reverts only what was meant", file: "cmd/history/undo.go",
		old: `options.StaysInFamily = options.Family != ""`, new: ``,
		tests: "^TestScripts$/^undo_confirm$",
	},
	{
		name: "undo: keep needs a range that ends", promise: "undo reverts only what was meant", file: "cmd/history/undo_flags.go",
		old: `|| !r.isOpenEnded()`, new: `|| true`,
		tests: "^TestScripts$/^undo_confirm$",
	},
	{
		name: "undo: a range needs a start", promise: "an unset variable does not revert the whole history", file: "cmd/history/undo_flags.go",
		old: `case text == "" || strings.HasPrefix(text, ".."):`, new: `case false && strings.HasPrefix(text, ".."):`,
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: a time needs a range", promise: "the time of a mistake does not select all later writes", file: "cmd/history/undo_flags.go",
		old: "begin != end; !isDay {", new: "begin != end; !isDay && false {",
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: --prefix needs revisions", promise: "--prefix alone reverts nothing", file: "cmd/history/undo_flags.go",
		old: `case !canBeLimited && (given("prefix") || given("suffix")):`, new: "case false:",
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: a range with --cf stays in the family", promise: "only what log shows is reverted", file: "cmd/history/undo_flags.go",
		old: `isInOneFamily := r.span != "" && s.Settings.Family != ""`, new: "isInOneFamily := false",
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: a range refuses an ambiguous time", promise: "a wrong clock does not widen an undo", file: "cmd/internal/dbconn/past/past.go",
		old: "\t\treturn 0, withCandidates(ambiguity)", new: "\t\treturn rev, nil",
		tests: "^TestUndoRefusesAmbiguousTime$",
	},
	{
		name: "undo: a hint repeats the limits", promise: "a printed command reverts no other keys", file: "cmd/history/undo_flags.go",
		old: "words = append(words, r.keyFlags()...)", new: "_ = words",
		tests: "^TestScripts$/^undo_range$",
	},
	{
		name: "undo: a hint repeats the family", promise: "a printed command reverts no other keys", file: "cmd/history/undo_flags.go",
		old: "notice.Run(s.InFamily(words...)...)", new: "notice.Run(words...)",
		tests: "^TestScripts$/^undo_range$",
	},
}
