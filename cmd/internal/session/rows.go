package session

import (
	"encoding/json"
	"fmt"

	"kvsh/engine"
	"kvsh/format"
)

func (s *Session) Options() format.Options {
	o := format.Options{Mode: s.Settings.Mode, Newline: s.addsNewline(), Parse: s.Settings.Parse}
	if s.OutTerminal && !s.Redirected {
		o.Terminal = true
		o.Width = s.Width()
		o.Color = s.Colors() && s.Getenv("TERM") != "" // else nobody said what it can show
		o.Cut = func() { s.Note("shortened to fit the terminal; --json shows everything") }
	} else if s.Getenv("CLICOLOR_FORCE") != "" && s.Getenv("CLICOLOR_FORCE") != "0" {
		o.Color = s.Colors()
	}
	return o
}

// The colours of lines that a command writes for people.
const (
	Red    = "\x1b[31m"
	Green  = "\x1b[32m"
	Yellow = "\x1b[33m"
)

func Paint(o *format.Options, color, text string) string {
	if !o.Color {
		return text
	}
	return color + text + "\x1b[0m"
}

func (s *Session) Colors() bool {
	return !s.Settings.NoColor && s.Getenv("NO_COLOR") == "" && s.Getenv("TERM") != "dumb"
}

// addsNewline reports whether a newline follows each value. It does on a terminal and in scripts of kvsh, but not in a
// file or a pipe.
func (s *Session) addsNewline() bool {
	switch {
	case s.Settings.Newline:
		return true
	case s.Redirected:
		return s.FilesRead > 0 // of a script, with values of several commands
	}
	return s.OutTerminal || s.Origin != FromArgs
}

// ForPeople reports whether a person reads the output of the line.
func (s *Session) ForPeople() bool {
	return s.Settings.Mode == format.Pretty || s.Settings.Mode == format.Auto && s.OutTerminal && !s.Redirected
}

func (s *Session) Rows(columns ...format.Column) *format.Rows {
	return format.NewRows(s.Data, s.Options(), columns...)
}

// Columns returns the columns with these names. Each name has the same kind in all commands.
func Columns(names ...string) []format.Column {
	columns := make([]format.Column, len(names))
	for i, name := range names {
		kind := format.Text
		switch name {
		case "key", "value", "old", "new":
			kind = format.Bytes
		case "rev", "versions", "offset", "length", "added", "changed", "same", "kept", "deleted":
			kind = format.Int
		case "time", "expires", "old_expires":
			kind = format.Time
		case "size":
			kind = format.Size
		}
		columns[i] = format.Column{Name: name, Kind: kind}
	}
	return columns
}

// Number writes the only result of a command, which is a number.
func (s *Session) Number(name string, n int64) error {
	switch s.Settings.Mode {
	case format.Auto, format.Raw, format.Pretty:
		_, err := fmt.Fprintln(s.Data, n)
		return err
	}
	return s.Row([]format.Column{{Name: name, Kind: format.Int}}, n)
}

func (s *Session) Row(columns []format.Column, cells ...any) error {
	return format.WriteRow(s.Data, s.Options(), columns, cells...)
}

// WriteJSON writes a value as a line of JSON, and returns true, if that is the mode of the line.
func (s *Session) WriteJSON(v any) (isJSON bool, err error) {
	if s.Settings.Mode != format.JSON && s.Settings.Mode != format.JSONL {
		return false, nil
	}
	b, err := json.Marshal(v)
	if err == nil {
		_, err = s.Data.Write(append(b, '\n'))
	}
	return true, err
}

// EntryRows writes entries as rows with the named columns. In mode kvsh the columns are those from which the data can
// be recreated.
func EntryRows(s *Session, o format.Options, names ...string) (write func(engine.Entry) error, end func() error) {
	if o.Mode == format.Kvsh {
		names = []string{"key", "value", "cf", "expires"}
	}
	columns := Columns(names...)
	for i := range columns {
		if columns[i].Kind == format.Time {
			columns[i].Kind = format.Age
		}
	}
	rows := format.NewRows(s.Data, o, columns...)
	cells := make([]any, len(names))
	var e engine.Entry // cells point into it, which saves an allocation for each
	write = func(next engine.Entry) error {
		e = next
		clear(cells)
		for i, name := range names {
			switch name {
			case "key":
				cells[i] = &e.Key
			case "value":
				cells[i] = &e.Value
			case "cf":
				cells[i] = s.Settings.Family
			case "size":
				cells[i] = e.Size
			case "rev":
				cells[i] = RevCell(e.Rev) // 0: it is not committed yet
			case "time":
				if e.Stamp > 0 {
					cells[i] = e.Stamp.Time()
				}
			case "expires":
				cells[i] = &e.Expires
			}
		}
		return rows.Row(cells...)
	}
	return write, rows.Close
}

// WritesRecords reports whether the mode writes the names of the columns too.
func (s *Session) WritesRecords() bool {
	switch s.Settings.Mode {
	case format.JSONL, format.JSON, format.CSV, format.TSV, format.Table, format.Markdown:
		return true
	}
	return false
}

// RevCell returns a revision as a cell, which is empty if the revision is 0.
func RevCell(rev engine.Rev) any {
	if rev == 0 {
		return nil
	}
	return uint64(rev)
}
