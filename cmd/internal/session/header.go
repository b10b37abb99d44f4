package session

import (
	"slices"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/format"
	"kvsh/format/field"
)

// A field that no value of a database has may just be rare, as "error" is on a good night. But the
// header of a table says which fields its rows can have, so any other name is a mistake, as in SQL.
//
// A command lists its fields in Settings.RequiredFields, and the connection calls CheckColumns
// before each read. So the command fails before it has printed anything, however few rows it reads.

// A Header lists the fields that the values of a table can have. It is nil for a store whose values
// may have any field, such as a database or a file of JSON lines.
type Header []string

// Has reports whether a path names a column, with or without quotes.
func (h Header) Has(path string) bool {
	// Looking the path up in a row of nulls gives it the same meaning as it has in a query.
	row := []byte{'{'}
	for i, name := range h {
		if i > 0 {
			row = append(row, ',')
		}
		row = append(format.AppendJSON(row, []byte(name)), ":null"...)
	}
	_, err := field.Get(append(row, '}'), path)
	return err == nil
}

// Check returns an error if one of the paths names no column. It accepts the key, the * that stands
// for all fields, and a path with a leading dot, which marks an optional field.
func (h Header) Check(paths ...string) error {
	if h == nil {
		return nil
	}
	for _, path := range paths {
		needsColumn := path != field.Key && path != "*" && !strings.HasPrefix(path, ".")
		if needsColumn && !h.Has(path) {
			return exit.Refusedf("the table has no column %s", quote.Word(path)).
				WithHint("its rows have the fields " + h.String() + "; write an optional field as " + quote.Word("."+path))
		}
	}
	return nil
}

// Union returns the columns that h or other has. Neither may be nil.
func (h Header) Union(other Header) Header {
	isShared := func(name string) bool { return slices.Contains(h, name) }
	return append(slices.Clone(h), slices.DeleteFunc(slices.Clone(other), isShared)...)
}

// String lists the first columns for a message.
func (h Header) String() string {
	const maxNames = 20
	text := format.Safe(strings.Join(h[:min(len(h), maxNames)], ", "))
	if len(h) > maxNames {
		text += " and " + format.Plural(int64(len(h)-maxNames), "other")
	}
	return text
}

// An openedTable pairs a store with its header.
type openedTable struct {
	store  dbconn.Reader
	header Header
}

// Header returns the header of the session's open store.
func (s *Session) Header() Header {
	if s.table.store != s.DB.Reader() {
		return nil
	}
	return s.table.header
}

// CheckColumns returns an error if the open store is a table that has no column for one of the
// running command's Settings.RequiredFields.
func (s *Session) CheckColumns() error { return s.Header().Check(s.Settings.RequiredFields...) }
