package main

// sheetMutants weaken the checks that keep a merged sheet from reverting newer work.
var sheetMutants = []mutant{
	{
		name: "sheet: an unedited cell is left alone", promise: "a sheet reverts no newer change", file: "cmd/internal/importer/merge_sheet.go",
		old: "case !wasMerged && row.isUnedited(c):", new: "case false:",
		tests: "^TestLawUneditedSheetChangesNothing$",
	},
	{
		name: "sheet: a cell that both sides changed is a conflict", promise: "a sheet reverts no newer change", file: "cmd/internal/importer/merge_sheet.go",
		old: "return fillsGap || (", new: "return true || fillsGap || (",
		tests: "^TestLawSheetComesBack$",
	},
	{
		name: "sheet: a deleted record stays deleted", promise: "a sheet revives no record", file: "cmd/internal/importer/merge_sheet.go",
		old: "isNew := row.origin == rowAdded ||", new: "isNew := true || row.origin == rowAdded ||",
		tests: "^TestLawSheetComesBack$",
	},
	{
		name: "sheet: a later round finds its marks", promise: "a cell that is changed back is not ignored", file: "cmd/internal/importer/merge_rounds.go",
		old: "r.continued[m.series] = true", new: "",
		tests: "^TestLawSheetRounds$",
	},
	{
		name: "sheet: a mark belongs to one copy", promise: "two people can edit one sheet", file: "cmd/internal/importer/merge_rounds.go",
		old: "m.place == place && r.continued[m.series]", new: "m.place == place",
		tests: "^TestLawSheetRounds$",
	},
	{
		name: "sheet: another database has not deleted the rows", promise: "a merge drops no row", file: "cmd/internal/importer/merge_sheet.go",
		old: "case isOfKey && base.IsFrom(s.database.ID):", new: "case isOfKey:",
		tests: "^TestScripts$/^import_sheet$",
	},
}
