package main

// besideMutants make a job beside an erasure fail, or do something twice.
var besideMutants = []mutant{
	{
		name: "beside: a commit is final", promise: "nothing is done twice", file: "cmd/internal/session/start_over.go",
		old: " || s.DB.Commits() != commits", new: " || s.DB.Commits() < commits",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: a result is final", promise: "nothing is done twice", file: "cmd/internal/session/start_over.go",
		old: "s.DataWritten() != run.written", new: "s.DataWritten() < run.written",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: a program is final", promise: "nothing is done twice", file: "cmd/internal/session/program.go",
		old: "s.MarkFinal()", new: "",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: a reported error is final", promise: "nothing is done twice", file: "cmd/internal/session/notes.go",
		old: "s.MarkFinal()", new: "",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: a pipe on stdin is final", promise: "no input is lost", file: "cmd/internal/session/session.go",
		old: "s.run.rewindStdin == nil {", new: "false {",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: a named pipe is final", promise: "no input is lost", file: "cmd/internal/session/session.go",
		old: "!terminal.CanReadAgain(name)", new: "false",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: an export to a pipe is final", promise: "nothing is done twice", file: "cmd/importexport/export.go",
		old: "s.MarkFinal()", new: "",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: a script does not start over", promise: "nothing is done twice", file: "cmd/internal/session/start_over.go",
		old: "\ts.MarkFinal()\n", new: "",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: a commit that has failed is not repeated", promise: "the error of a commit is reported", file: "cmd/internal/dbconn/replaced.go",
		old: "wasInTx := c.tx != nil", new: "wasInTx := false",
		tests: "^TestOnlyACommandWithoutEffectsStartsOver$",
	},
	{
		name: "beside: stdin is rewound", promise: "no input is lost", file: "cmd/internal/session/start_over.go",
		old: "return rewind()", new: "return nil",
		tests: "^TestStartOverLeavesNoTrace$",
	},
	{
		name: "beside: the settings are restored", promise: "a second attempt is like the first", file: "cmd/internal/session/start_over.go",
		old: "s.Settings = settings", new: "_ = settings",
		tests: "^TestStartOverLeavesNoTrace$",
	},
	{
		name: "beside: a preview is no result", promise: "a job outlasts an erasure", file: "cmd/internal/session/notes.go",
		old: "= true, s.DataWritten()", new: "= true, s.run.written",
		tests: "^TestReplacementAtAQuestion$",
	},
	{
		name: "beside: undo does not go on after a restore", promise: "two histories are not mixed", file: "cmd/history/undo.go",
		old: "if s.DB.HasLostHistory() {", new: "if false {",
		tests: "^TestReplacementAtAQuestion$",
	},
	{
		name: "beside: undo keeps its choice", promise: "undo reverts what was confirmed", file: "cmd/history/undo_confirm.go",
		old: "err = u.s.DB.StartOverIfReplaced(ctx, attempt)", new: "err = attempt()",
		tests: "^TestLargeUndoKeepsItsChoice$",
	},
	{
		name: "beside: log resumes", promise: "a job beside an erasure does not fail", file: "cmd/internal/show/changes/commits.go",
		old: "if !mayResume {", new: "if !mayResume || true {",
		tests: "^TestLongReadOutlastsAnErasure$",
	},
	{
		name: "beside: log resumes below the last revision", promise: "nothing is done twice", file: "cmd/internal/show/changes/commits.go",
		old: "true, t.Previous()", new: "true, t.Rev",
		tests: "^TestLongReadOutlastsAnErasure$",
	},
	{
		name: "beside: the log is read from one database", promise: "two histories are not mixed", file: "engine/disk/view/backward.go",
		old: "&& !man.Ident.Is(&m.man.Ident)", new: "&& !man.Ident.Is(&m.man.Ident) && false",
		tests: "^TestLogEndsAtAnotherHistory$",
	},
	{
		name: "beside: a long read opens its tables", promise: "a job beside an erasure does not fail", file: "engine/local/view.go",
		old: "db.isProxy() && db.reopener.keepsToHistory", new: "false",
		tests: "^TestLawJobBesideAnErasure$",
	},
	{
		name: "beside: an atomic script runs again", promise: "a job beside an erasure does not fail", file: "cmd/internal/shell/atomic.go",
		old: "&& !hasLostFiles", new: "&& (!hasLostFiles || true)",
		tests: "^TestLawJobBesideAnErasure$",
	},
	{
		name: "beside: a transaction commits to the new database", promise: "a job beside an erasure does not fail", file: "engine/local/opentx.go",
		old: "t.commitDespiteForget(ctx, t.db)", new: "t.commit(ctx, t.db)",
		tests: "^TestCommitAfterAReplacement$",
	},
	{
		name: "beside: a sync does not back off", promise: "a sync delivers", file: "engine/syncer/syncer.go",
		old: "roundPause, backoff = replacedPause, 0", new: "",
		tests: "^TestNoBackoffAfterAReplacement$",
	},
	{
		name: "beside: the ID for sync stays", promise: "a sync delivers", file: "engine/local/info.go",
		old: "cmp.Or(db.syncID, db.identity.Copy)", new: "cmp.Or(db.identity.Copy)",
		tests: "^TestErasureKeepsTheIDForSync$",
	},
	{
		name: "beside: a restore changes the ID for sync", promise: "P8 copies do not differ for good", file: "engine/backup/restore_in_place.go",
		old: "man.Succeed(", new: "man.SucceedAfterErasure(",
		tests: "^TestErasureKeepsTheIDForSync$",
	},
}
