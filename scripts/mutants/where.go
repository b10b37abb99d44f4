package main

// mergeMutants each drop one observation of a worker that tests --where.
var mergeMutants = []mutant{
	unmerged("seen", "f.seen || later.seen", "f.seen"),
	unmerged("operandSeen", " || later.operandSeen", ""),
	unmerged("furtherSeen", " || later.furtherSeen", ""),
	unmerged("argumentSeen", " || later.argumentSeen", ""),
	unmerged("widthsDiffer", " || later.widthsDiffer", ""),
	unmerged("rejectedNull", " || later.rejectedNull", ""),
	unmerged("filled", "+= later.filled", "+= 0"),
	unmerged("numbers", "+= later.numbers", "+= 0"),
	unmerged("raised", "+= later.raised[caveat]", "+= 0"),
	unmerged("flagged", "f.flagged[caveat].Merge(later.flagged[caveat])", ""),
	unmerged("selected", "f.selected[caveat].Merge(later.selected[caveat])", ""),
	unmerged("selectedEmpty", "+= later.selectedEmpty", "+= 0"),
	unmerged("matched", " || fork.matched", ""),
	unmerged("bracketsMatched", " || fork.bracketsMatched", ""),
	unmerged("textMatched", " || fork.textMatched", ""),
	unmerged("otherMatch", ", fork.otherMatch", ""),
}

func unmerged(observation, old, replacement string) mutant {
	return mutant{
		name: "where: merges " + observation, promise: "warnings and refusals do not depend on the cores", file: "cmd/internal/query/fork.go",
		old: old, new: replacement,
		tests: "^TestAdviceCoversLateBatches$",
	}
}
