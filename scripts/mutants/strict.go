package main

const refusesFirst = "a refusal changes nothing"

// strictMutants weaken the checks of strict mode, and the refusals of slips in any mode.
var strictMutants = []mutant{
	{
		name: "strict: a transaction asks for the refusal", promise: refusesFirst, file: "cmd/internal/dbconn/write.go",
		old: `return c.Refusal()`, new: `return nil`,
		tests: "^TestDoubtOnEveryRoute$",
	},
	{
		name: "strict: a write checks before it begins", promise: "no database is created unasked", file: "cmd/internal/dbconn/write.go",
		old: `err := c.CheckStrict(); err != nil`, new: `err := c.CheckStrict(); false`,
		tests: "^TestStrictModeCreatesNoDatabase$",
	},
	{
		name: "strict: a new attempt drops old doubts", promise: "a correct job is not refused", file: "cmd/internal/dbconn/write.go",
		old: "date.\n\tc.dropHeld(write.heldBefore)", new: "date.\n",
		tests: "^TestDoubtOfEarlierAttemptIsDropped$",
	},
	{
		name: "strict: a bulk load asks for the refusal", promise: refusesFirst, file: "cmd/internal/dbconn/bulk.go",
		old: `, c.CheckStrict())`, new: `)`,
		tests: "^TestDoubtOnEveryRoute$",
	},
	{
		name: "strict: a dry load asks for the refusal", promise: "a dry run predicts the real one", file: "cmd/internal/dbconn/bulk.go",
		old: "err != nil {\n\t\treturn counts, w, err\n\t}\n\tstore, err :=", new: "false {\n\t\treturn counts, w, err\n\t}\n\tstore, err :=",
		tests: "^TestDoubtOnEveryRoute$",
	},
	{
		name: "strict: an undo asks for the refusal", promise: refusesFirst, file: "cmd/internal/dbconn/bulk.go",
		old: "err != nil {\n\t\treturn history.UndoResult{}", new: "false {\n\t\treturn history.UndoResult{}",
		tests: "^TestDoubtOnEveryRoute$",
	},
	{
		name: "strict: a commit asks for the refusal", promise: refusesFirst, file: "cmd/internal/dbconn/tx.go",
		old: `err := c.Refusal(); err != nil`, new: `err := c.Refusal(); false`,
		tests: "^TestDoubtStopsCommit$",
	},
	{
		name: "strict: a direct writer creates nothing", promise: "no database is created unasked", file: "cmd/internal/dbconn/conn.go",
		old: `, c.CheckStrict())`, new: `)`,
		tests: "^TestLawsOfStrictMode$",
	},
	{
		name: "strict: no refusal follows a write", promise: refusesFirst, file: "cmd/internal/dbconn/doubts.go",
		old: `c.command.isUnderway = true`, new: `c.command.isUnderway = false`,
		tests: "^TestEndCommand$",
	},
	{
		name: "strict: a swallowed flag stops any command", promise: refusesFirst, file: "cmd/root.go",
		old: `err := cmdline.CheckSwallowedFlags(s, c)`, new: `var err error`,
		tests: "^TestLawsOfStrictMode$",
	},
	{
		name: "strict: no identity is created before a refusal", promise: refusesFirst, file: "cmd/internal/secrets/encrypt.go",
		old: `, s.DB.CheckStrict())`, new: `)`,
		tests: "^TestScripts$/^strict_doubts$",
	},
	{
		name: "strict: a condition is checked before its effects", promise: refusesFirst, file: "cmd/internal/query/warn.go",
		old: "sel.examine(ctx, s)\n\n	if w :=", new: "if w :=",
		tests: "^TestScripts$/^strict_doubts$",
	},
	{
		name: "strict: an export keeps the old file", promise: refusesFirst, file: "cmd/importexport/export.go",
		old: `return o.CheckDoubts(ctx, s)`, new: `return nil`,
		tests: "^TestScripts$/^strict_doubts$",
	},
	{
		name: "strict: a snapshot checks its target", promise: refusesFirst, file: "cmd/recovery/snapshot_save.go",
		old: `return false, s.DB.Refusal()`, new: `return false, nil`,
		tests: "^TestScripts$/^strict_doubts$",
	},
	{
		name: "strict: an undo keeps to the revision that it has checked", promise: "no write of another author is reverted", file: "cmd/history/undo_confirm.go",
		old: `o.Last, o.Rev = 0, u.checked.Revs[0]`, new: ``,
		tests: "^TestStrictUndoBesideAWriter$",
	},
	{
		name: "strict: a no ends its group", promise: "a script ends where it says", file: "cmd/internal/shell/queue.go",
		old: `!exit.IsPlainAnswer(line.err)`, new: `exit.Status(line.err) != exit.No`,
		tests: "^TestScripts$/^strict_no$",
	},
	{
		name: "strict: a database is no key to delete", promise: "only the named database changes", file: "cmd/main.go",
		old: `return cmdline.CheckDatabaseOperand(s, c, operands)`, new: `return nil`,
		tests: "^TestScripts$/^slips$",
	},
}
