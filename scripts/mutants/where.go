package main

// mergeMutants each drop one observation of a worker that tests --where.
var mergeMutants = []mutant{
	unmerged("FieldSeen", " || later.FieldSeen", ""),
	unmerged("OperandSeen", " || later.OperandSeen", ""),
	unmerged("FurtherSeen", " || later.FurtherSeen", ""),
	unmerged("ArgumentSeen", " || later.ArgumentSeen", ""),
	unmerged("WidthsDiffer", " || later.WidthsDiffer", ""),
	unmerged("RejectedNull", " || later.RejectedNull", ""),
	unmerged("Filled", "+= later.Filled", "+= 0"),
	unmerged("Numbers", "+= later.Numbers", "+= 0"),
	unmerged("Raised", "+= later.Raised[caveat]", "+= 0"),
	unmerged("Flagged", "seen.Flagged[caveat].Merge(later.Flagged[caveat])", ""),
	unmerged("Selected", "seen.Selected[caveat].Merge(later.Selected[caveat])", ""),
	unmerged("SelectedEmpty", "+= later.SelectedEmpty", "+= 0"),
	unmerged("Matched", " || from.Matched", ""),
	unmerged("BracketsMatched", " || from.BracketsMatched", ""),
	unmerged("TextMatched", " || from.TextMatched", ""),
	unmerged("OtherMatch", ", from.OtherMatch", ""),
	unmerged("SkippedSecrets", " || later.SkippedSecrets", ""),
	unmerged("HasObject", " || later.Shapes.HasObject", ""),
	unmerged("ArrayKey", ", later.Shapes.ArrayKey", ""),
}

func unmerged(observation, old, replacement string) mutant {
	return mutant{
		name: "where: merges " + observation, promise: "warnings and refusals do not depend on the cores", file: "cmd/internal/query/eval/observations.go",
		old: old, new: replacement,
		tests: "^TestAdviceCoversLateBatches$",
	}
}
