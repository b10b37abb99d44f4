package tables

import (
	"bytes"
	"strings"

	"kvsh/format"
)

// An exported sheet is recognized by the mark before the name of its first column, which is usually the key. By the time that it is
// merged back, the user may have moved that column, or saved the sheet with tabs.

// markedColumn returns the index of the column whose mark shows that a header belongs to a sheet, or -1.
func (t *Reader) markedColumn(header [][]byte) int {
	if len(header) == 0 {
		return -1
	}
	if t.Opt.IsMerged {
		var c columns
		for _, name := range header {
			c.names = append(c.names, string(name))
		}
		for _, key := range append(strings.Split(t.Opt.Key, ","), t.Opt.Key) {
			marked := c.column(string(format.SheetMark) + key)
			if marked >= 0 && c.column(key) < 0 {
				return marked
			}
		}
	}
	if t.Kind != TSV && bytes.HasPrefix(header[0], []byte{format.SheetMark}) {
		return 0
	}
	return -1
}

// isMergedSheet reports whether the table is a sheet that is merged. It may be called before the header has been read.
func (t *Reader) isMergedSheet() bool {
	if !t.Opt.IsMerged {
		return false
	}
	if t.names != nil {
		return t.isSheet
	}
	header := row{dialect: t.withQuoting("double")}
	header.split(t.In.Window())
	return t.markedColumn(header.fields) >= 0
}
