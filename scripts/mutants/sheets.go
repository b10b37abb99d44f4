package main

// sheetMutants weaken the checks that keep a merged sheet from reverting newer work.
var sheetMutants = []mutant{
	{
		name: "sheet: an unedited cell is left alone", promise: "a sheet reverts no newer change", file: "cmd/internal/importer/merge_sheet.go",
		old: "case row.isUnedited(c):", new: "case false:",
		tests: "^TestLawUneditedSheetChangesNothing$",
	},
	{
		name: "sheet: a cell that both sides changed is a conflict", promise: "a sheet reverts no newer change", file: "cmd/internal/importer/merge_sheet.go",
		old: "return fillsGap || (", new: "return true || fillsGap || (",
		tests: "^TestLawSheetComesBack$",
	},
	{
		name: "sheet: a deleted record stays deleted", promise: "a sheet revives no record", file: "cmd/internal/importer/merge_sheet.go",
		old: "if row.origin == rowAdded || row.origin == rowCopied {", new: "if true {",
		tests: "^TestLawSheetComesBack$",
	},
	{
		name: "sheet: another database has not deleted the rows", promise: "a merge drops no row", file: "cmd/internal/importer/merge_sheet.go",
		old: "case isOfKey && base.IsFrom(s.database.ID):", new: "case isOfKey:",
		tests: "^TestScripts$/^import_sheet$",
	},
}
