package files

import (
	"io"

	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/dumps"
	"kvsh/format/files/internal/redisfile"
	"kvsh/format/files/internal/tables"
)

// This file re-exports names that the internal packages declare, so that callers need only package
// files. Because go doc does not follow an alias, the comment on each type lists its fields and
// methods. TestCommentsListMembers keeps the lists complete.

// The size limits of a record, which match the limits of the database.
const (
	MaxKeySize   = codec.MaxKeySize   // 65,535 bytes; the minimum is 1
	MaxValueSize = codec.MaxValueSize // 32 MiB; the minimum is 0
)

// A Record is one key and its value, as imported or exported.
//
//	Family  string    // column family; empty for the default family
//	Key     []byte
//	Value   []byte
//	Rev     uint64    // the revision that wrote it; 0 if unknown
//	Time    time.Time // when it was written; zero if unknown
//	Expires time.Time // expiry time, to the millisecond; zero if it never expires
//	Delete  bool      // the record deletes the key and has no value
//
//	IsNumber bool // the value was a number in JSON, which no notation applies to
type Record = codec.Record

// ExportOptions control the metadata and layout of an exported file.
//
//	Database  string    // where the records come from: a path or an id; may be empty
//	Rev       uint64    // the revision they were read at
//	Time      time.Time // when they were read; zero to omit
//	Families  bool      // records name their column family
//	EnvPrefix string    // prefix that Env strips from variable names
//	Separator byte      // between the fields of CSV and Sheet; zero for a comma
//	Terminal  bool      // the file is for a terminal: control bytes are shown as escapes
type ExportOptions = codec.ExportOptions

// An InputError describes invalid data in an imported file. None of the file's records should be
// applied.
//
//	Name   string // file name; empty for standard input
//	Line   int64  // 1-based; 0 if the format has no lines
//	Column int    // 1-based byte offset in the line; 0 for the whole line
//	Offset int64  // 0-based byte offset in the uncompressed file
//	Reason string // what is wrong there, for example "open quote"
//	Err    error  // the underlying read error, or nil if the data is at fault
//
//	Suggestions []Suggestion  // how the file could still be imported
//	Others      []*InputError // other problems, which the first suggestion also solves or which block every suggestion
//
//	Error() string
//	Is(error) bool // matches charset.ErrWrongName if a suggestion asks for an encoding
//	Unwrap() error // returns Err, so that callers can tell a failing disk from bad data
type InputError = codec.InputError

// A Suggestion tells the user how to import a rejected file: by adding flags to the import command,
// by converting the file first, or by importing a different file.
//
//	Text    string   // when the suggestion applies, or what it does
//	Flags   []string // flags to add; --key or --number replaces any earlier --key and --number
//	Convert string   // a shell command that converts the file, with %s for the file name
//	File    string   // the file to import instead, if any
//
//	IsPartial bool // only a part of the input is imported, so no missing key may be deleted
type Suggestion = codec.Suggestion

// A Warning is about data that an import has left out or changed, or may have.
//
//	Kind        WarningKind
//	Text        string
//	IsAmbiguous bool // the only evidence is a field that complete API responses have too, such as item_count
type Warning = codec.Warning

// A WarningKind is an int that says what a Warning is about.
type WarningKind = codec.WarningKind

// The kinds of warning.
const (
	OtherWarning       WarningKind = codec.OtherWarning
	FieldsLeftOut      WarningKind = codec.FieldsLeftOut      // lists DroppedFields
	KeysLeftOut        WarningKind = codec.KeysLeftOut        // lists the Redis keys that cannot be stored
	IncompleteResponse WarningKind = codec.IncompleteResponse // the response of an API has further pages, or reports a failure
)

// RedisFiles opens the multi-part append-only file in dir (Redis's appendonlydir) as a single
// stream: the base file followed by the incremental files, in manifest order.
func RedisFiles(dir string) (io.ReadCloser, error) { return redisfile.OpenParts(dir) }

// RedisPaths returns the paths of the files that RedisFiles reads, in order.
func RedisPaths(dir string) ([]string, error) { return redisfile.PartPaths(dir) }

// HasRedisFiles reports whether dir has the manifest that RedisFiles needs.
func HasRedisFiles(dir string) bool { return redisfile.HasParts(dir) }

// IsRedisPart reports whether name is one part of a multi-part append-only file, which would give
// wrong data if it were imported alone.
func IsRedisPart(name string) bool { return redisfile.IsPart(name) }

// EmptyPatch is a kvsh script that makes no changes. Its text is not empty, so that import can tell
// it from the empty output of a program that has failed.
const EmptyPatch = dumps.EmptyPatch

// An SQLTable encodes a script for sqlite3 that creates one table with typed columns. The script
// cannot be imported, because it does not preserve the values byte for byte. If it is truncated, or
// the table already exists, sqlite3 stores nothing.
//
//	Header() string                                   // the part of the script before the rows
//	AppendRow(dst []byte, cells []field.Value) []byte // appends a row, which has a cell for each column
//	Trailer() string                                  // the part of the script after the rows
type SQLTable = dumps.SQLTable

// An SQLColumn is a column of an SQLTable.
//
//	Name string // must come from SQLColumnNames
//	Type SQLType
type SQLColumn = dumps.SQLColumn

// An SQLType is a string that declares the type of a column. SQLite needs one, because it orders
// every text after every number.
type SQLType = dumps.SQLType

// The types of columns.
const (
	SQLText    SQLType = dumps.SQLText
	SQLInteger SQLType = dumps.SQLInteger
	SQLReal    SQLType = dumps.SQLReal    // a float of 64 bits
	SQLNumeric SQLType = dumps.SQLNumeric // each cell is an integer if it can be, and otherwise a float
)

// MaxSQLColumns is the default of SQLITE_MAX_COLUMN.
const MaxSQLColumns = dumps.MaxSQLColumns

// NewSQLTable returns the encoder of a table with 1 to MaxSQLColumns columns. It is safe for
// concurrent use.
func NewSQLTable(name string, columns []SQLColumn) *SQLTable { return dumps.NewSQLTable(name, columns) }

// SQLColumnNames returns names that SQLite accepts in one table. A name that differs from an
// earlier one only in case gets a suffix, as in name and Name_2.
func SQLColumnNames(names []string) []string { return dumps.SQLColumnNames(names) }

// A TableGuard is a writer that sits between a table export and its destination, and checks that
// import can read the start of the table back. If import would read different cells, the guard
// writes the table with more quoting. If that does not help either, Misreading describes the
// problem.
//
//	Write(p []byte) (int, error) // takes the next part of the table, which may end anywhere
//	Close() error                // writes the rest of the table, and leaves the underlying writer open
//	Misreading() *Misreading     // nil if the tested rows read back correctly; final after Close
type TableGuard = tables.Guard

// A Misreading describes an exported table that import would not read back as it is.
//
//	Flags    []string // the flags with which import does read it back; nil if there are none
//	IsSilent bool     // import would store other cells, without an error or a warning
type Misreading = tables.Misreading
