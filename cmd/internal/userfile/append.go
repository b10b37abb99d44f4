package userfile

import (
	"bytes"
	"io"
	"os"

	"kvsh/engine/ospath"
	"kvsh/format/files"
)

// AppendWhole passes the output of write on to w only if write succeeds. w appends to the named file.
// The output waits in a temporary file, or is written directly if none can be created.
func AppendWhole(w io.Writer, name string, write func(io.Writer) error) error {
	spool, err := os.CreateTemp(ospath.Dir(name), ".kvsh-*.tmp")
	if err != nil {
		spool, err = os.CreateTemp("", ".kvsh-*.tmp")
	}
	if err != nil {
		return write(w)
	}
	defer spool.Close()
	_ = os.Remove(spool.Name()) // without a name, it cannot be left behind

	if err := write(spool); err != nil {
		return err
	}
	if _, err := spool.Seek(0, io.SeekStart); err != nil {
		return err
	}
	_, err = io.Copy(w, spool)
	return err
}

// A RowAppender is a writer that adds the rows of an exported table to a file that has a table
// already, with the line endings of that file. It drops the header of the export. If that differs
// from the header of the file, the cells would land in the wrong columns, so it drops the rows too.
type RowAppender struct {
	w         io.Writer
	hasQuotes bool // a line break between double quotes is part of a cell

	// These describe the file.
	header      []byte // without a byte order mark and a line ending
	lineEnding  string
	isLastEnded bool // its last line has a line ending

	// These describe the export so far.
	row        []byte // the unfinished row
	isInQuotes bool
	hasHeader  bool

	HasOtherHeader bool // nothing has been written
}

const byteOrderMark = "\uFEFF"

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

	a := &RowAppender{w: w, hasQuotes: f != files.TSV, lineEnding: "\n"}
	var header []byte
	for isComplete := false; !isComplete; {
		line, err := content.ReadBytes('\n')
		if err != nil && err != io.EOF {
			return nil, err
		}
		header = append(header, line...)
		isComplete = err == io.EOF || !a.hasQuotes || bytes.Count(header, []byte{'"'})%2 == 0
	}
	if bytes.HasSuffix(header, []byte("\r\n")) {
		a.lineEnding = "\r\n"
	}
	header, a.isLastEnded = bytes.CutSuffix(header, []byte(a.lineEnding))
	a.header = bytes.TrimPrefix(header, []byte(byteOrderMark))

	// Only a compressed file has to be read up to its last byte.
	if !IsCompressed(name) {
		if _, err := file.Seek(-1, io.SeekEnd); err != nil {
			return nil, err
		}
		content.Reset(file)
	}
	for {
		c, err := content.ReadByte()
		if err == io.EOF {
			return a, nil
		}
		if err != nil {
			return nil, err
		}
		a.isLastEnded = c == '\n'
	}
}

func (a *RowAppender) Write(p []byte) (int, error) {
	var rows []byte
	for _, c := range p {
		if c == '"' && a.hasQuotes {
			a.isInQuotes = !a.isInQuotes
		}
		if c == '\n' && !a.isInQuotes {
			rows = a.endRow(rows)
		} else {
			a.row = append(a.row, c)
		}
	}
	if _, err := a.w.Write(rows); err != nil {
		return 0, err
	}
	return len(p), nil
}

// endRow appends the row that has just ended to dst, if it belongs in the file.
func (a *RowAppender) endRow(dst []byte) []byte {
	row := bytes.TrimSuffix(a.row, []byte{'\r'})
	a.row = a.row[:0]
	if !a.hasHeader {
		a.hasHeader = true
		a.HasOtherHeader = !bytes.Equal(bytes.TrimPrefix(row, []byte(byteOrderMark)), a.header)
		return dst
	}
	if a.HasOtherHeader {
		return dst
	}

	if !a.isLastEnded {
		dst, a.isLastEnded = append(dst, a.lineEnding...), true
	}
	return append(append(dst, row...), a.lineEnding...)
}
