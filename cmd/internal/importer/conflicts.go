package importer

import (
	"errors"
	"fmt"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/quote"
	"kvsh/format"
	"kvsh/format/files"
)

// maxListedConflicts limits the memory of a ConflictError.
const maxListedConflicts = 10_000

// A ConflictError lists the cells that have changed both in a sheet and in the database.
type ConflictError struct {
	Count int64

	// Lines describes the first conflicts, in the order of their keys.
	Lines []string

	// hasUnknownBase says that some conflict is in a row whose base does not belong to its record.
	hasUnknownBase bool
}

func (e *ConflictError) add(row *sheetRow, c sheetCell, exists bool) {
	e.Count++
	e.hasUnknownBase = e.hasUnknownBase || row.origin == rowCopied || row.origin == rowDamaged
	if len(e.Lines) == maxListedConflicts {
		return
	}

	inSheet, stored := format.QuoteStart(cellText(c.inSheet)), "deleted"
	if exists {
		inSheet, stored = quoteDifference(cellText(c.inSheet), cellText(c.stored))
	}
	e.Lines = append(e.Lines, fmt.Sprintf("%s, field %s: %s in the sheet, %s in the database",
		format.QuoteStart(row.key), quote.Word(c.column), inSheet, stored))
}

// quoteDifference quotes the start of two texts. If they begin alike for so long that their
// difference would be cut off, it quotes them from shortly before the difference.
func quoteDifference(a, b []byte) (quotedA, quotedB string) {
	const context = 20 // characters

	quotedA, quotedB = format.QuoteStart(a), format.QuoteStart(b)
	if quotedA != quotedB {
		return quotedA, quotedB
	}

	runesA, runesB := []rune(string(a)), []rune(string(b))
	common := 0
	for common < min(len(runesA), len(runesB)) && runesA[common] == runesB[common] {
		common++
	}
	rest := func(runes []rune) string {
		return "…" + format.QuoteStart([]byte(string(runes[max(common-context, 0):])))
	}
	return rest(runesA), rest(runesB)
}

func (e *ConflictError) Error() string {
	cause := "the sheet and the database have both changed " + format.Plural(e.Count, "cell")
	if e.hasUnknownBase {
		cause = fmt.Sprintf("the sheet differs from the database in %s, and its column %s is damaged, or from other keys or another database",
			format.Plural(e.Count, "cell"), format.SheetBaseColumn)
	}
	return "nothing was imported, because " + cause
}

// refusal returns e with an exit status and the ways out. name is the name of the file, and is
// empty for stdin.
func (e ConflictError) refusal(name string) error {
	ways := &files.InputError{Name: name, Suggestions: []files.Suggestion{
		{Text: "to decide on a cell, give it one value on both sides; to let the sheet win every conflict", Flags: []string{"--prefer", string(SheetSide)}},
		{Text: "to let the database win every conflict", Flags: []string{"--prefer", string(DatabaseSide)}},
	}}
	return &exit.Error{Code: exit.Refused, Msg: e.Error(), Err: errors.Join(&e, ways)}
}
