// Package datafile converts a CSV file, a Redis dump or another file that import reads into a
// temporary snapshot, so that it can be opened as a read-only database.
package datafile

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"kvsh/cmd/internal/importer"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/format/files"
)

// A query lacks most of the flags that tell import how to read a file, so Convert tries one reading
// after another:
//
//	the file, as a plain import reads it  next step
//	has keys and values                   fitToQuery may read it again as a table (query.go)
//	has records without a key             convertKeyless uses the row numbers as keys
//	is refused                            convertRefused tries a JSON map, or row numbers
//
// A refusal is the error with which a reading rejects the file. A JSON map is a single object whose
// fields are read as keys. Options.Input, such as a pipe, takes another path, in input.go.

// FirstRow is the key of the first row of a table.
const FirstRow = "000000001"

// HasName reports whether path has the extension of a data format. Scripts of kvsh are not data.
// Neither is a bare extension such as .dump, which is a dot command of the shell. The name .env is
// an exception, and counts as data.
func HasName(path string) bool {
	switch files.FormatOfName(path) {
	case files.Unknown, files.Kvsh:
		return false
	case files.Env:
		return true
	}
	isOnlyExtension := path == filepath.Ext(path)
	return !isOnlyExtension
}

// Is reports whether path is a regular file with the name of a data file.
func Is(path string) bool {
	if !HasName(path) {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// IsMissing reports whether path has the name of a data file, but does not exist.
func IsMissing(path string) bool {
	if !HasName(path) {
		return false
	}
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

// A Reading holds the flags of import that a query accepts too.
type Reading struct{ Encoding, Decimal, Dates string }

// ImportOptions returns the options that read the file at path in this way.
func (r Reading) ImportOptions(path string) files.ImportOptions {
	return files.ImportOptions{Name: path, Encoding: r.Encoding, Decimal: r.Decimal, Dates: r.Dates, IsQueried: true}
}

// Options say how the records of a table get their keys. By default, the key is the row number.
type Options struct {
	Reading

	Key      string // the field that is the key, as in import --key
	NeedsKey bool   // the rows must not be numbered

	// These options describe the query, so that the snapshot has the rows and columns that it
	// needs.
	Use                 Use
	Fields              string // the paths of the queried fields, joined by FieldSeparator
	IgnoresOtherColumns bool   // the answer is complete without the columns that Fields does not name

	// These options require NeedsKey.
	AsMap        MapUse       // how to read a JSON object that is refused as a record or a table
	Family       string       // the column family of a file that cannot name one
	Input        io.Reader    // if it is not nil, it is read instead of the file
	Format       files.Format // the format of Input, if it is known
	ComparedWith string       // the other file of a diff, whose format Input may have; "-" for another Input
}

// A Use says what a command does with a table that has the columns key and value.
type Use int

const (
	UsesKeys         Use = iota // it looks up or prints keys, so the last row with a key wins
	UsesSettings                // it also copies the values as settings, which have no other columns
	UsesPairs                   // it copies the whole file as keys and values
	UsesRows                    // it needs every row, and selects none by its key
	UsesRowsOfKeys              // it needs every row of the keys that it selects
	UsesDistinctRows            // like UsesRows, but an exact repeat adds nothing
	UsesValues                  // it searches the text of every value, so the rows must not become objects
)

// Distinct returns u for a command to which an exact repeat of a row adds nothing.
func (u Use) Distinct() Use {
	if u == UsesRows {
		return UsesDistinctRows
	}
	return u
}

// A MapUse says whether the fields of a JSON object may be read as keys, and how a null is then
// read.
type MapUse int

const (
	NoMap         MapUse = iota
	MapAsImported        // null is an empty value, as import --format jsonmap stores it
	MapWithNull          // null is the text null, and so differs from ""
)

// FieldSeparator joins the paths in Options.Fields. That field is a string and not a slice, so that
// Options can be compared with ==.
const FieldSeparator = "\x00"

// Convert reads the file at path. The caller must close the snapshot.
//
// It first reads the file as import would. If that fails, and o allows it, it numbers the rows of a
// table, or takes the fields of a JSON object as keys. It fails if the snapshot would lack rows or
// columns that the command needs.
func Convert(ctx context.Context, path string, o Options) (*importer.Snapshot, error) {
	snapshot, err := convertAnyWay(ctx, path, o)
	if err != nil {
		return nil, err
	}
	if err := o.checkComplete(snapshot, path); err != nil {
		snapshot.Close()
		return nil, err
	}
	if o.NeedsKey || o.Use == UsesSettings {
		snapshot.ExpectExtraColumns()
	}

	// The only line of a file may be a record, but a query that names one of its cells as a field
	// confirms that it is the header. A night without rows then needs no warning.
	if snapshot.IsEmpty && snapshot.Columns != nil && o.query().expectsTable(path, snapshot.Columns) {
		for i := range snapshot.Notices {
			snapshot.Notices[i].Level = notice.LevelNote
		}
	}
	return snapshot, nil
}

// checkComplete returns an error if the command would give a wrong result, because the snapshot of
// the file at path has lost rows or columns.
func (o Options) checkComplete(snapshot *importer.Snapshot, path string) error {
	name := quote.Word(path)
	if path == "-" {
		name = "stdin"
	}

	if snapshot.HasLostValues {
		err := exit.Usagef("%s has different rows with the same %s", name, cmp.Or(o.Key, "key"))
		switch {
		case o.NeedsKey:
			return err.WithHint("name all the columns that identify a row, as in --key order,item")
		case o.Use == UsesPairs:
			return err.WithHint("add --number to export every row")
		case o.Use == UsesValues:
			return err.WithHint("to search every row, use list with a condition, as in list -v --where 'value=*TEXT*'")
		case o.Use == UsesRows, o.Use == UsesRowsOfKeys, o.Use == UsesDistinctRows:
			return err.WithHint("select the rows by the column .key instead, as in --where .key=NAME")
		}
	}

	// A database has no other columns, so they matter only if two files are compared.
	comparesFiles := o.AsMap == MapWithNull
	if snapshot.HasLostColumns && (comparesFiles || o.Use == UsesPairs) {
		return exit.Usagef("%s has columns besides key and value, such as %s", name, quote.Word(snapshot.ExtraColumns[0])).
			WithHint("add --key key to include them")
	}
	return nil
}

// convertAnyWay returns the first reading of the file that succeeds.
func convertAnyWay(ctx context.Context, path string, o Options) (*importer.Snapshot, error) {
	if o.Input != nil {
		return convertInput(ctx, o.plainImport(path), o)
	}

	// With MayNumber, a table without a key fails with ErrNoKey.
	read := o.plainImport(path)
	read.MayNumber = o.Key == "" && !o.NeedsKey
	snapshot, err := convertFile(ctx, read)
	switch {
	case errors.Is(err, files.ErrNoKey):
		return convertKeyless(ctx, path, o)
	case err != nil:
		return convertRefused(ctx, read, o, err)
	case read.MayNumber:
		return fitToQuery(ctx, snapshot, path, o), nil
	}
	return snapshot, nil
}

// plainImport returns the options that read a file with its own keys, or with the field o.Key.
func (o Options) plainImport(path string) files.ImportOptions {
	read := o.ImportOptions(path)
	read.Key, read.FallbackFamily = o.Key, o.Family
	return read
}

// numberedImport returns the options that read a file with row numbers as its keys.
func (o Options) numberedImport(path string) files.ImportOptions {
	read := o.ImportOptions(path)
	read.Number, read.FallbackFamily = true, o.Family
	return read
}

// convertKeyless reads a file whose records have no key, by numbering them.
func convertKeyless(ctx context.Context, path string, o Options) (*importer.Snapshot, error) {
	numbered, err := convertFile(ctx, o.numberedImport(path))
	if err != nil {
		return convertRefused(ctx, o.numberedImport(path), o, err)
	}
	return numbered, nil
}

// convertRefused tries the remaining ways to read a file, after reading it with the options in
// tried has failed with the error refusal. If none of them works, it returns an error, usually with
// a hint.
func convertRefused(ctx context.Context, tried files.ImportOptions, o Options, refusal error) (*importer.Snapshot, error) {
	path := tried.Name

	// Only a .json file can be a map. A single line in a .jsonl file is a record.
	if files.FormatOfName(path) == files.JSON {
		if asMap, ok := convertAsMap(ctx, convertFile, path, o, refusal); ok {
			return asMap, nil
		}
	}

	wasKeyChosen := tried.Key != "" || tried.Number
	if wasKeyChosen || !suggestsNumbers(refusal) {
		return nil, withImportHint(refusal, tried)
	}
	if o.NeedsKey {
		return nil, needsKeyError(refusal)
	}

	numbered, err := convertFile(ctx, o.numberedImport(path))
	if err != nil {
		return nil, withImportHint(err, o.numberedImport(path))
	}
	return numbered, nil
}

// A converter reads one input from its start, each time that it is called.
type converter func(context.Context, files.ImportOptions) (*importer.Snapshot, error)

func convertFile(ctx context.Context, o files.ImportOptions) (*importer.Snapshot, error) {
	in, err := os.Open(o.Name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return importer.Convert(ctx, in, o)
}

// convertAsMap reads each field of a JSON object as a key, if the file was refused as a list of
// records. It returns false after any other error, if o forbids a map, or if the file is not a
// single object.
func convertAsMap(ctx context.Context, convert converter, path string, o Options, refusal error) (*importer.Snapshot, bool) {
	inputErr, isRefused := errors.AsType[*files.InputError](refusal)
	allowsMap := o.AsMap != NoMap && o.Key == ""
	if !isRefused || !allowsMap {
		return nil, false
	}

	read := o.plainImport(path)
	read.Format, read.KeepsNull = files.JSONMap, o.AsMap == MapWithNull
	snapshot, err := convert(ctx, read)
	if err != nil {
		return nil, false
	}

	text := "each field is compared as a key"
	if key := suggestedKey(inputErr); key != "" {
		text += "; to compare only the rows of a table, add --key " + quote.ForSh(key)
	}
	snapshot.Notices = append(snapshot.Notices, notice.Note(text))
	return snapshot, true
}

// suggestsNumbers reports whether err is about a table or a list of records that has no key field.
func suggestsNumbers(err error) bool {
	inputErr, ok := errors.AsType[*files.InputError](err)
	numbersRows := func(s files.Suggestion) bool { return slices.Contains(s.Flags, "--number") }
	return ok && slices.ContainsFunc(inputErr.Suggestions, numbersRows)
}
