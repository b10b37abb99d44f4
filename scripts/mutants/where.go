package main

// mergeMutants each drop one observation of a worker that tests --where.
var mergeMutants = []mutant{
	unmerged("FieldSeen", " || later.FieldSeen", ""),
	unmerged("OperandFieldSeen", " || later.OperandFieldSeen", ""),
	unmerged("SecondFieldSeen", " || later.SecondFieldSeen", ""),
	unmerged("ExpressionFieldSeen", " || later.ExpressionFieldSeen", ""),
	unmerged("WidthsDiffer", " || later.WidthsDiffer", ""),
	unmerged("ArraySeen", " || later.ArraySeen", ""),
	unmerged("Filled", "+= later.Filled", "+= 0"),
	unmerged("Numbers", "+= later.Numbers", "+= 0"),
	unmerged("CountByCaveat", "+= later.CountByCaveat[caveat]", "+= 0"),
	unmerged("WithCaveat", "seen.WithCaveat[caveat].Merge(later.WithCaveat[caveat])", ""),
	unmerged("RiskySelected", "seen.RiskySelected[caveat].Merge(later.RiskySelected[caveat])", ""),
	unmerged("MissedMatches", "seen.MissedMatches.Merge(later.MissedMatches)", ""),
	unmerged("SelectedEmpty", "+= later.SelectedEmpty", "+= 0"),
	unmerged("PlainKey", ", later.PlainKey", ""),
	unmerged("Matched", " || from.Matched", ""),
	unmerged("BracketsMatched", " || from.BracketsMatched", ""),
	unmerged("TextMatched", " || from.TextMatched", ""),
	unmerged("OtherMatch", ", from.OtherMatch", ""),
	unmerged("SkippedSecrets", " || later.SkippedSecrets", ""),
	unmerged("Whole", "o.Whole.merge(later.Whole)", ""),
	unmerged("HasObject", " || later.Containers.HasObject", ""),
	unmerged("ArrayKey", ", later.Containers.ArrayKey", ""),
}

// refusalMutants weaken the checks that stop a command from selecting other keys than were meant.
var refusalMutants = []mutant{
	{
		name: "where: objects are not empty values", promise: "del deletes only what was meant", file: "cmd/internal/query/advice/problems.go",
		old: `whole.SelectedAsEmpty && !whole.MemberSeen`, new: `false`,
		tests: "^TestObjectsAreNotEmptyValues$",
	},
	{
		name: "where: a limit does not excuse a typo", promise: "del deletes only what was meant", file: "cmd/internal/query/where.go",
		old: `return cmp.Or(err, t.where.Refusal())`, new: `return cmp.Or(err)`,
		tests: "^TestScripts$/^where_limit$",
	},
	{
		name: "where: list refuses a glob that is a key", promise: "del deletes only what was meant", file: "cmd/internal/query/key_or_glob.go",
		old: `isKey = true`, new: `isKey = false`,
		tests: "^TestScripts$/^key_or_glob$",
	},
	{
		name: "where: a limit does not hide a member", promise: "a correct condition is not refused", file: "cmd/internal/query/where.go",
		old: `err != nil && unread != nil`, new: `false && unread != nil`,
		tests: "^TestObjectsAreNotEmptyValues$",
	},
	{
		name: "where: brackets do not hide a word", promise: "del deletes only what was meant", file: "cmd/internal/query/syntax/readings.go",
		old: `()[];`, new: `();`,
		tests: "^TestAdviceCoversLateBatches$",
	},
	{
		name: "where: an array equals its text", promise: "del deletes only what was meant", file: "cmd/internal/query/eval/machine.go",
		old: `o.IsTrue = test.Arrays != nil &&`, new: `o.IsTrue = false &&`,
		tests: "^TestArrayEqualsItsText$",
	},
	{
		name: "where: one equal array does not lift the refusal", promise: "del deletes only what was meant", file: "cmd/internal/query/eval/machine.go",
		old: "		if !test.IsNegated {\n			m.Seen", new: "		if true {\n			m.Seen",
		tests: "^TestAdviceCoversLateBatches$",
	},
	{
		name: "where: quotes do not hide an array", promise: "del deletes only what was meant", file: "cmd/internal/query/syntax/readings.go",
		old: "return term.IsInBrackets()\n", new: "return false\n",
		tests: "^TestArrayEqualsItsText$",
	},
	{
		name: "where: del refuses an accident", promise: "del deletes only what was meant", file: "cmd/internal/query/advice/problems.go",
		old: `slices.Concat(j.accidents(), j.Surprises())`, new: `j.Surprises()`,
		tests: "^TestScripts$/^where_accidents$",
	},
	{
		name: "where: a counter is no record", promise: "del deletes only what was meant", file: "cmd/internal/query/eval/accidents.go",
		old: `o.IsAccident = !mayHoldRecords(value)`, new: `o.IsAccident = false`,
		tests: "^TestScripts$/^where_accidents$",
	},
	{
		name: "where: work skips an accident", promise: "del deletes only what was meant", file: "cmd/internal/query/advice/negations.go",
		old: `j.IsForWorker && j.Machine`, new: `false && j.Machine`,
		tests: "^TestScripts$/^where_accidents$",
	},
	{
		name: "where: a list of Python is no array", promise: "del deletes only what was meant", file: "cmd/internal/query/syntax/readings.go",
		old: `term.IsInBrackets() && !term.IsArray()`, new: `false`,
		tests: "^TestScripts$/^where_accidents$",
	},
	{
		name: "where: a near miss fails", promise: "a query is right, or fails", file: "cmd/internal/query/advice/field_names.go",
		old: `if isNearMiss {`, new: `if false {`,
		tests: "^TestScripts$/^wrong_answers$",
	},
	{
		name: "where: every kind of key is sampled", promise: "a query is right, or fails", file: "cmd/internal/query/field_search.go",
		old: `n == sampleSize`, new: `false`,
		tests: "^TestScripts$/^wrong_answers$",
	},
	{
		name: "where: 1.1 may not be 1.10", promise: "del deletes only what was meant", file: "format/field/compare.go",
		old: `return true, TrailingZeros`, new: `return true, doubt`,
		tests: "^TestScripts$/^where_versions$",
	},
	{
		name: "where: a plain value may be a version", promise: "del deletes only what was meant", file: "cmd/internal/query/eval/machine.go",
		old: `if equatesWhole &&`, new: `if false && equatesWhole &&`,
		tests: "^TestScripts$/^where_versions$",
	},
	{
		name: "where: typed double quotes mean the text", promise: "del deletes only what was meant", file: "cmd/internal/shell/conditions.go",
		old: `w.InDoubleQuotes == 0 ||`, new: `true ||`,
		tests: "^TestScripts$/^quoted_value$",
	},
	{
		name: "where: a skipped figure fails", promise: "a query is right, or fails", file: "cmd/internal/query/notes.go",
		old: `!skipped.MayHoldNumbers()`, new: `true`,
		tests: "^TestScripts$/^wrong_answers$",
	},
	{
		name: "where: a test that is true without its field is refused", promise: "del deletes only what was meant", file: "cmd/internal/query/advice/field_names.go",
		old: `j.seen(test).HasPassed`, new: `false`,
		tests: "^TestScripts$/^where_unseen$",
	},
	{
		name: "where: id is not the imported key", promise: "a query is right, or fails", file: "cmd/internal/query/advice/field_names.go",
		old: `p.Test != nil &&`, new: `false &&`,
		tests: "^TestScripts$/^where_unseen$",
	},
	{
		name: "where: equality misses no figure", promise: "a query is right, or fails", file: "cmd/internal/query/advice/doubts.go",
		old: `|| seen.MissedMatches.N > 0 ||`, new: `||`,
		tests: "^TestScripts$/^figures$",
	},
	{
		name: "where: misplaced versions fail", promise: "a query is right, or fails", file: "cmd/internal/show/listing/order_warnings.go",
		old: `isQuantity := f.hasVersion || `, new: `isQuantity := `,
		tests: "^TestScripts$/^figures$",
	},
	{
		name: "where: a wrong order fails", promise: "a query is right, or fails", file: "cmd/internal/show/listing/order.go",
		old: `return entries, o.findings.check()`, new: `return entries, nil`,
		tests: "^TestScripts$/^wrong_answers$",
	},
}

func unmerged(observation, old, replacement string) mutant {
	return mutant{
		name: "where: merges " + observation, promise: "warnings and refusals do not depend on the cores", file: "cmd/internal/query/eval/observations.go",
		old: old, new: replacement,
		tests: "^TestAdviceCoversLateBatches$",
	}
}
