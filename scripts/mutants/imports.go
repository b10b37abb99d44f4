package main

// importMutants weaken the checks that keep an import from losing, leaking or doubling data.
var importMutants = []mutant{
	{
		name: "import: the whole file confirms the columns of its start", promise: "versions and addresses are not taken for amounts", file: "format/files/notation.go",
		old: "whole == nil || !whole.ConvertLike(m.Notations)", new: "whole == nil",
		tests: "^TestScripts$/^import_notation_large$",
	},
	{
		name: "import: one version keeps a column as it is", promise: "versions and addresses are not taken for amounts", file: "format/files/internal/notation/tally.go",
		old: " && !t.hasConflict && !t.mayBeCodes()", new: " && !t.hasConflict",
		tests: "^TestLateMisfit$",
	},
	{
		name: "import: the opposite notation is refused", promise: "days and months are not swapped", file: "format/files/internal/notation/columns.go",
		old: "case candidate.provesOpposite() &&", new: "case false &&",
		tests: "^TestColumns$",
	},
	{
		name: "import: undefined bytes are refused", promise: "no character is replaced in silence", file: "format/charset/charset.go",
		old: "if i < 0 {", new: "if true {",
		tests: "^TestInvalidBytesAreNotReplaced$",
	},
	{
		name: "import: a first import refuses to lose rows", promise: "a wrong --key drops no row", file: "cmd/internal/importer/loss.go",
		old: "if !r.losesData() || !hasRows", new: "if true || !r.losesData() || !hasRows",
		tests: "^TestScripts$/^import_first$",
	},
	{
		name: "import: a first import refuses to lose columns", promise: "no column is dropped unasked", file: "cmd/internal/importer/loss.go",
		old: "if in.o.SelectsFields() ||", new: "if true || in.o.SelectsFields() ||",
		tests: "^TestScripts$/^import_first$",
	},
	{
		name: "import: a pipe that loses data is stored", promise: "a refusal loses no piped input", file: "cmd/internal/importer/loss.go",
		old: "if in.o.IsFile {", new: "if true {",
		tests: "^TestScripts$/^import_first$",
	},
	{
		name: "import: a pipe that loses data fails", promise: "a loss has an error status", file: "cmd/internal/importer/loss.go",
		old: "in.loss = lost", new: "_ = lost",
		tests: "^TestScripts$/^import_first$",
	},
	{
		name: "import: repeats are found in the temporary file", promise: "the check holds for an input of any size", file: "cmd/internal/importer/repeats.go",
		old: "found.add(block, latest)", new: "_ = block",
		tests: "^TestScripts$/^import_first$",
	},
	{
		name: "import: a partial response deletes nothing", promise: "the records of later pages survive", file: "cmd/internal/importer/sorted.go",
		old: "s.o.Delete = false", new: "_ = s",
		tests: "^TestScripts$/^import_mirror$",
	},
	{
		name: "import: --delete asks before it empties another database", promise: "the wrong database keeps its keys", file: "cmd/importexport/import_compare.go",
		old: " || plan.UnrelatedKey != \"\"", new: "",
		tests: "^TestScripts$/^import_mirror$",
	},
	{
		name: "import: --omit refuses another letter case", promise: "a misspelled field is not stored", file: "cmd/internal/importer/omit.go",
		old: "&& hasInAnyCase(rest, path) {", new: "&& false {",
		tests: "^TestScripts$/^import_omit_typo$",
	},
	{
		name: "import: the first batch is checked before its commit", promise: "--batch stores nothing that the import refuses", file: "cmd/internal/importer/input.go",
		old: "if in.count == int64(o.Batch) {", new: "if false {",
		tests: "^TestScripts$/^import_omit_typo$",
	},
	{
		name: "import: a narrow table strips no record", promise: "stored fields survive", file: "cmd/importexport/import_merge.go",
		old: "o.IsUpsert = l.records.HasCells() &&", new: "o.IsUpsert = false &&",
		tests: "^TestLawTableChangesOnlyItsEdits$",
	},
	{
		name: "import: a first import checks its range at the commit", promise: "stored fields survive", file: "cmd/importexport/import_load.go",
		old: "if l.o.expectsNoKeys {", new: "if false {",
		tests: "^TestFirstImportKeepsTheFieldsOfANewcomer$",
	},
	{
		name: "import: --add-prefix doubles no prefix", promise: "an export is not stored a second time", file: "cmd/internal/importer/input.go",
		old: "if in.prefixed == 0 || in.prefixed < in.count", new: "if in.prefixed >= 0 || in.prefixed < in.count",
		tests: "^TestScripts$/^import_prefix$",
	},
	{
		name: "import: --omit refuses a field that no record has", promise: "a misspelled field is not stored", file: "cmd/internal/importer/omit.go",
		old: "if isLeftOut || isOptional(path)", new: "if true || isLeftOut || isOptional(path)",
		tests: "^TestScripts$/^import_omit_typo$",
	},
	{
		name: "import: --delete asks if a prefix is forgotten", promise: "the keys of other prefixes survive", file: "cmd/internal/importer/unrelated.go",
		old: "prefix != \"\" {", new: "false {",
		tests: "^TestScripts$/^import_mirror$",
	},
	{
		name: "export: a refused export has no end", promise: "a refused export empties no mirror", file: "cmd/importexport/export_records.go",
		old: "check(x.records); err != nil", new: "check(x.records); false",
		tests: "^TestScripts$/^export_refused$",
	},
	{
		name: "export: a refused export appends nothing", promise: "a failure leaves the file as it was", file: "cmd/importexport/export.go",
		old: "\tif s.Appends {", new: "\tif false {",
		tests: "^TestShellAppendsWholeExport$",
	},
	{
		name: "import: a batch is repeated after a forget", promise: "a live import loses no record", file: "cmd/internal/dbconn/replaced.go",
		old: `if !c.MayRepeat(err) {`, new: `if !c.MayRepeat(err) || true {`,
		tests: "^TestRepeatedLoadSurvivesAForget$",
	},
	{
		name: "replaced: a final error ends the job", promise: "no output is printed twice", file: "cmd/internal/dbconn/replaced.go",
		old: ` || errors.As(err, new(FinalError))`, new: ``,
		tests: "^TestStartOverIfReplaced$",
	},
	{
		name: "import: a live import warns at once", promise: "no field is dropped in silence", file: "cmd/importexport/import_batches.go",
		old: `!batch.IsLast()`, new: `false`,
		tests: "^TestLiveImportWarnsAtOnce$",
	},
	{
		name: "import: a live import reports lost batches", promise: "a loss is not silent", file: "cmd/importexport/import_batches.go",
		old: "\tl.failLater(l.checkTargetAfter(result))\n", new: "",
		tests: "^TestLiveImportReportsLostBatches$",
	},
}
