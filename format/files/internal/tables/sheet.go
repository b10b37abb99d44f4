package tables

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/format"
)

// A sheet is CSV that kvsh has exported for a spreadsheet. Cells that the spreadsheet might convert
// begin with an apostrophe (format.SheetMark), which the reader must remove again:
//
//	'id,name
//	'007,Ann
//
// The mark before the name of the first column, which is usually the key, identifies the table as a
// sheet. A sheet may be edited and then merged back into the database (--on-conflict merge). By
// then, the user may have moved that column, or saved the sheet with tabs.
//
// A sheet with keys also has a column of bases (format.SheetBase), which identifies it too, even
// under another title. The reader takes that column out of the header and of each row, so it is
// never part of a record.

// A Sheet says what the start of a table shows about its export.
type Sheet struct {
	// LacksBases means that the table is a sheet without bases, and not a whole export, which never
	// has any.
	HasBases, LacksBases bool

	// FirstBase is the first intact base. It is nil if the first rows have none.
	FirstBase *format.SheetBase
}

// Sheet describes the table. Call it after ReadPreamble.
func (t *Reader) Sheet() Sheet {
	hasBases := t.base.at.exists()
	return Sheet{HasBases: hasBases, LacksBases: t.isSheet && !hasBases && !t.isExport, FirstBase: t.base.first}
}

// A baseColumn is the column of the bases.
type baseColumn struct {
	at    column            // its position in the file, or noColumn
	first *format.SheetBase // see Sheet.FirstBase
	cell  []byte            // its cell in the current row

	// parsed is that cell, but only in a merge with --decimal or --dates; see isUnedited.
	parsed format.SheetBase
}

// findBases finds the column of bases for a header, given the text below it. That is the column with
// the name format.SheetBaseColumn or, if there is none, the first that has an intact base.
func (t *Reader) findBases(header [][]byte, below []byte) baseColumn {
	titled := titledBaseColumn(header)
	if len(header) == 1 {
		return baseColumn{at: noColumn}
	}

	r := row{dialect: t.dialect}
	for rows := 0; len(below) > 0 && (titled.exists() || rows < SampleRows); rows++ {
		n, _, fault := r.split(below)
		if fault != nil {
			break
		}
		for i, cell := range r.fields[:min(len(r.fields), len(header))] {
			if titled.exists() && column(i) != titled {
				continue
			}
			if base, ok := format.ParseSheetBase(bytes.TrimSpace(cell)); ok {
				return baseColumn{at: column(i), first: &base}
			}
		}
		below = below[n:]
	}
	return baseColumn{at: titled}
}

// titledBaseColumn returns the position of format.SheetBaseColumn in a header, or noColumn. If a
// stored field has the same name, its column comes first.
func titledBaseColumn(header [][]byte) column {
	if len(header) == 1 {
		return noColumn
	}
	for i, name := range slices.Backward(header) {
		// Someone may have restyled the headings, as in "Kvsh Do Not Edit".
		if strings.EqualFold(strings.Join(strings.Fields(string(name)), "_"), format.SheetBaseColumn) {
			return column(i)
		}
	}
	return noColumn
}

// withoutColumn removes a column from a row, in place, unless the row lacks that column.
func withoutColumn[Cell any](row []Cell, c column) []Cell {
	if !c.exists() || int(c) >= len(row) {
		return row
	}
	return slices.Delete(row, int(c), int(c)+1)
}

// takeBase moves the base from the current row to t.base.
func (t *Reader) takeBase() {
	t.base.cell = nil
	if int(t.base.at) < len(t.fields) {
		t.base.cell = bytes.TrimSpace(t.fields[t.base.at])
	}
	if t.Opt.IsMerged && t.notations.survey != nil {
		t.base.parsed, _ = format.ParseSheetBase(t.base.cell)
	}
	t.fields = withoutColumn(t.fields, t.base.at)
	t.starts = withoutColumn(t.starts, t.base.at)
}

// isUnedited reports whether a filled cell of the current row is as it was exported. --decimal and
// --dates leave such a cell alone, or the merge would take it for an edit.
func (t *Reader) isUnedited(c int) bool {
	hasBase := len(t.base.cell) > 0 && len(t.fields[c]) > 0
	return hasBase && t.base.parsed.Has(t.cols.names[c], t.fields[c])
}

// hasOnlyBase reports whether someone has cleared the current row, but overlooked its base.
func (t *Reader) hasOnlyBase() bool {
	at := int(t.base.at)
	if !t.base.at.exists() || at >= len(t.fields) {
		return false
	}
	return !hasContent(t.fields[:at]) && !hasContent(t.fields[at+1:])
}

// SheetBase returns the base of the latest record, which is valid as long as the record is. ok is
// false if the table has no column of bases.
func (t *Reader) SheetBase() (text []byte, ok bool) { return t.base.cell, t.base.at.exists() }

// ValueColumn returns the name of the column that holds the values, or "" if there is none.
func (t *Reader) ValueColumn() string {
	if !t.cols.areKnown() || !t.cols.value.plain.exists() {
		return ""
	}
	return t.cols.names[t.cols.value.plain]
}

// isSheetHeader reports whether a header belongs to a sheet.
func (t *Reader) isSheetHeader(header [][]byte) bool {
	return t.IsSheet || t.hasBases(header) || t.markedColumn(header).exists()
}

// hasBases reports whether the table has a column of bases. Until setHeader has searched the rows,
// only the title in a candidate for the header can tell.
func (t *Reader) hasBases(header [][]byte) bool {
	return t.base.at.exists() || titledBaseColumn(header).exists()
}

// comesBack reports whether a header belongs to a sheet that may be merged into stored records.
func (t *Reader) comesBack(header [][]byte) bool {
	return t.hasBases(header) || (t.Opt.IsMerged && t.isSheetHeader(header))
}

// markedColumn returns the column whose mark shows that a header belongs to a sheet, or noColumn.
func (t *Reader) markedColumn(header [][]byte) column {
	if len(header) == 0 {
		return noColumn
	}

	// In a merge, and with --format sheet, a marked key column counts wherever it is. The key may be
	// composite, as in --key a,b, or be one column with a comma in its name.
	if t.Opt.IsMerged || t.IsSheet {
		var c columns
		for _, name := range header {
			c.names = append(c.names, string(name))
		}
		for _, key := range append(strings.Split(t.Opt.Key, ","), t.Opt.Key) {
			marked := c.find(string(format.SheetMark) + key)
			if marked.exists() && !c.has(key) {
				return marked
			}
		}
	}

	// Otherwise only a mark in the first column counts, and in a TSV file only within quotes.
	mayBeSheet := t.Kind != TSV || bytes.HasPrefix(t.In.Window(), quoteMark)
	if mayBeSheet && bytes.HasPrefix(header[0], []byte{format.SheetMark}) {
		return 0
	}
	return noColumn
}

// isMergedSheet is comesBack for the header of the table. It may be called before the header has
// been read, and then examines the next row.
func (t *Reader) isMergedSheet() bool {
	if t.cols.areKnown() {
		return t.base.at.exists() || (t.Opt.IsMerged && t.isSheet)
	}
	header := row{dialect: t.withQuoting(styleDouble)}
	header.split(t.In.Window())
	return t.comesBack(header.fields)
}
