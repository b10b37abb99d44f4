package tables

import (
	"bytes"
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

// markedColumn returns the column whose mark shows that a header belongs to a sheet, or noColumn.
func (t *Reader) markedColumn(header [][]byte) column {
	if len(header) == 0 {
		return noColumn
	}

	// In a merge, a marked key column counts wherever it is. The key may be composite, as in --key
	// a,b, or be one column with a comma in its name.
	if t.Opt.IsMerged {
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

	// Otherwise only a mark in the first column counts, and not in a TSV file.
	if t.Kind != TSV && bytes.HasPrefix(header[0], []byte{format.SheetMark}) {
		return 0
	}
	return noColumn
}

// isMergedSheet reports whether the table is a sheet that is being merged back. It may be called
// before the header has been read, and then examines the next row.
func (t *Reader) isMergedSheet() bool {
	if !t.Opt.IsMerged {
		return false
	}
	if t.cols.areKnown() {
		return t.isSheet
	}
	header := row{dialect: t.withQuoting(styleDouble)}
	header.split(t.In.Window())
	return t.markedColumn(header.fields).exists()
}
