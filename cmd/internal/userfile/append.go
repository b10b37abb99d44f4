package userfile

import (
	"bytes"
	"io"
	"os"

	"kvsh/format/files"
)

// A RowAppender is a writer that adds the rows of an exported table to a file that has a table
// already. It drops the header of the export. If that differs from the header of the file, the
// cells would land in the wrong columns, so it drops the rows too.
type RowAppender struct {
	w         io.Writer
	unmatched []byte // the rest of the file's header, which the export must still repeat

	HasOtherHeader bool // nothing has been written
}

// NewRowAppender returns a RowAppender that writes to w, which appends to the named file. f is the
// format of the file.
func NewRowAppender(w io.Writer, name string, f files.Format) (*RowAppender, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := uncompressed(file)
	if err != nil {
		return nil, err
	}

	var header []byte
	for {
		line, err := content.ReadBytes('\n')
		if err != nil && err != io.EOF {
			return nil, err
		}
		header = append(header, line...)

		isInQuotes := f != files.TSV && bytes.Count(header, []byte{'"'})%2 == 1
		if err == io.EOF || !isInQuotes {
			return &RowAppender{w: w, unmatched: header}, nil
		}
	}
}

func (a *RowAppender) Write(p []byte) (int, error) {
	n := min(len(a.unmatched), len(p))
	if a.HasOtherHeader || !bytes.Equal(p[:n], a.unmatched[:n]) {
		a.HasOtherHeader = true
		return len(p), nil
	}
	a.unmatched = a.unmatched[n:]
	written, err := a.w.Write(p[n:])
	return n + written, err
}
