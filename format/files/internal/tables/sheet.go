package tables

import (
	"bytes"
	"strings"

	"kvsh/format"
)

// An exported sheet is recognized by the mark before the name of its first column, which is usually the key. By the time that it is
// merged back, the user may have moved that column, or saved the sheet with tabs.

// markedColumn returns the column whose mark shows that a header belongs to a sheet, or noColumn.
func (t *Reader) markedColumn(header [][]byte) column {
	if len(header) == 0 {
		return noColumn
	}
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
	if t.Kind != TSV && bytes.HasPrefix(header[0], []byte{format.SheetMark}) {
		return 0
	}
	return noColumn
}

// isMergedSheet reports whether the table is a sheet that is merged. It may be called before the header has been read.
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
