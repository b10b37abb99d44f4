package files

import (
	"io"

	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/dumps"
	"kvsh/format/files/internal/redisfile"
	"kvsh/format/files/internal/tables"
)

// These names are defined and documented in the packages below this one.

// What all formats share.
type (
	Record        = codec.Record
	ExportOptions = codec.ExportOptions
	InputError    = codec.InputError
	Suggestion    = codec.Suggestion
	Warning       = codec.Warning
	WarningKind   = codec.WarningKind
)

// The size limits of a record, and the kinds of warning.
const (
	MaxKeySize   = codec.MaxKeySize
	MaxValueSize = codec.MaxValueSize

	OtherWarning       = codec.OtherWarning
	FieldsLeftOut      = codec.FieldsLeftOut
	KeysLeftOut        = codec.KeysLeftOut
	IncompleteResponse = codec.IncompleteResponse
)

// RedisFiles opens the multi-part append-only file in dir (Redis's appendonlydir) as a single stream.
func RedisFiles(dir string) (io.ReadCloser, error) { return redisfile.RedisFiles(dir) }

// HasRedisFiles reports whether RedisFiles can open a directory.
func HasRedisFiles(dir string) bool { return redisfile.HasRedisFiles(dir) }

// IsRedisPart reports whether name is one part of a multi-part append-only file, which must not be imported alone.
func IsRedisPart(name string) bool { return redisfile.IsRedisPart(name) }

// EmptyPatch is a script without changes.
const EmptyPatch = dumps.EmptyPatch

// A typed table for sqlite3.
type (
	SQLTable  = dumps.SQLTable
	SQLColumn = dumps.SQLColumn
	SQLType   = dumps.SQLType
)

// The types of its columns, and the limit of their number.
const (
	SQLText       = dumps.SQLText
	SQLInteger    = dumps.SQLInteger
	SQLReal       = dumps.SQLReal
	SQLNumeric    = dumps.SQLNumeric
	MaxSQLColumns = dumps.MaxSQLColumns
)

// NewSQLTable returns the encoder of a table with 1 to MaxSQLColumns columns. It is safe for concurrent use.
func NewSQLTable(name string, columns []SQLColumn) *SQLTable { return dumps.NewSQLTable(name, columns) }

// SQLColumnNames returns names that SQLite accepts in one table.
func SQLColumnNames(names []string) []string { return dumps.SQLColumnNames(names) }

// The check of an exported table, see NewTableGuard.
type (
	TableGuard = tables.TableGuard
	Misreading = tables.Misreading
)
