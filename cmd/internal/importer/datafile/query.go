package datafile

import (
	"context"
	"slices"
	"strings"

	"kvsh/cmd/internal/importer"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/format/field"
	"kvsh/format/files"
)

// Some files can be read in two ways. As pairs, each row is a key and a value: other columns are
// dropped, and the last row with a key wins. As a table, the value is an object of the row's
// columns. For the header key,value,color and the row a,1,red:
//
//	reading               key        value
//	pairs                 a          1
//	table, by key column  a          {"value":"1","color":"red"}
//	table, by row number  000000001  {"key":"a","value":"1","color":"red"}
//
// A file is read as pairs first, and fitToQuery decides whether the query needs a table instead.
// "get a" does not, but "list -w color=red" does. The table's rows are numbered if the query needs
// all of them and a key repeats, or if the file was only guessed to have keys and values.

// These paths of fields have a special meaning, as field.Key and field.Whole do.
const (
	allFields = "*"    // every field of a value
	keyColumn = ".key" // the field named key within a value, rather than the key of the entry
)

// A query describes the data that a command needs from a file.
type query struct {
	fields []string // the paths of the fields that it names
	use    Use
}

func (o Options) query() query {
	isSeparator := func(r rune) bool { return string(r) == FieldSeparator }
	return query{fields: strings.FieldsFunc(o.Fields, isSeparator), use: o.Use}
}

// fitToQuery reads the file at path again as a table if pairs lacks a row or a column that the
// command needs. Otherwise, or if that fails, it returns pairs, whose notices say what is missing.
func fitToQuery(ctx context.Context, pairs *importer.Snapshot, path string, o Options) *importer.Snapshot {
	q := o.query()
	numbered, keyed := o.ImportOptions(path), o.ImportOptions(path)
	numbered.Number, keyed.Key = true, "key"

	droppedColumns := pairs.ExtraColumns
	if pairs.MayBeTable {
		if q.expectsTable(path, pairs.ExtraColumns) && !q.findsFieldInValues(ctx, pairs) {
			return replaceWithTable(ctx, pairs, numbered)
		}
		// ExtraColumns are only the names that a table would have. Nothing was dropped.
		droppedColumns = nil
	}

	namesDroppedColumn := q.reachesAny(droppedColumns)
	if o.IgnoresOtherColumns && !namesDroppedColumn {
		pairs.ExpectExtraColumns()
	}

	lacksRows := q.needsNumbers(pairs)
	lacksColumns := namesDroppedColumn && q.use != UsesPairs && q.use != UsesSettings
	isComplete := !lacksRows && !lacksColumns
	if isComplete || q.findsFieldInValues(ctx, pairs) {
		return pairs
	}

	reading := pairs
	if !lacksRows {
		// Rows that are alike as pairs may still differ in another column.
		reading = replaceWithTable(ctx, pairs, keyed)
		if !q.needsNumbers(reading) {
			return reading
		}
	}
	reason := notice.Note("the column key is not unique, so the rows are numbered")
	return replaceWithTable(ctx, reading, numbered, reason)
}

// replaceWithTable reads the file of pairs as a table, adds notes to the table, and closes pairs.
// If the file cannot be read that way, it returns pairs unchanged.
func replaceWithTable(
	ctx context.Context, pairs *importer.Snapshot, read files.ImportOptions, notes ...notice.Notice,
) *importer.Snapshot {
	table, err := convertFile(ctx, read)
	if err != nil {
		return pairs
	}
	pairs.Close()
	table.Notices = append(table.Notices, notes...)

	// These two fields tell the caller that the reading depends on the query, so that another query
	// on this file may get the pairs.
	table.HasLostRows = pairs.HasLostRows
	table.ExtraColumns = pairs.ExtraColumns
	return table
}

func (q query) names(fieldPath string) bool { return slices.Contains(q.fields, fieldPath) }

// needsNumbers reports whether q needs rows that later ones with the same key have replaced in a
// reading, and can do with row numbers as their keys.
func (q query) needsNumbers(reading *importer.Snapshot) bool {
	lacksRows := (q.use == UsesRows && reading.HasLostRows) || (q.use == UsesDistinctRows && reading.HasLostValues)

	// A query on the field "key" means the keys of the pairs, unless it also names the column .key.
	queriesKeys := q.names(field.Key) && !q.names(keyColumn)
	return lacksRows && !queriesKeys
}

// expectsTable reports whether q treats the file at path as a table with the given columns. The
// content cannot decide that: a sorted table of two columns looks like the output of list -v, and a
// log of one line looks like a map.
func (q query) expectsTable(path string, columns []string) bool {
	for _, fieldPath := range q.fields {
		fitsPairs := fieldPath == field.Key || fieldPath == field.Whole || fieldPath == allFields
		if !fitsPairs && reachesColumn(fieldPath, columns) {
			return true
		}
	}

	expectsRecords := q.use == UsesRows && files.FormatOfName(path) == files.JSONL
	return expectsRecords && slices.Equal(q.fields, []string{allFields})
}

// reachesAny reports whether a field of q leads to one of the columns, or into it.
func (q query) reachesAny(columns []string) bool {
	return slices.ContainsFunc(q.fields, func(fieldPath string) bool { return reachesColumn(fieldPath, columns) })
}

// reachesColumn reports whether a path names one of the columns, or a field inside one, as
// address.city does for the column address. The path * reaches every column.
func reachesColumn(fieldPath string, columns []string) bool {
	unquoted := strings.ReplaceAll(strings.TrimPrefix(fieldPath, "."), `"`, "")
	return slices.ContainsFunc(columns, func(column string) bool {
		return unquoted == allFields || strings.HasPrefix(unquoted+".", column+".")
	})
}

// findsFieldInValues reports whether some value in pairs is JSON that has one of the fields of q.
// The query then means that field, and not a column of the same name. It ignores a failure to read
// pairs, which the command will report.
func (q query) findsFieldInValues(ctx context.Context, pairs *importer.Snapshot) (found bool) {
	if len(q.fields) == 0 {
		return false
	}
	db, err := local.Open(pairs.Path, local.Options{MustExist: true, ReadOnly: true})
	if err != nil {
		return false
	}
	defer db.Close()

	_ = db.View(ctx, func(tx engine.Tx) error {
		for entry, err := range tx.Scan(engine.Range{Borrow: true}) {
			if err != nil {
				return err
			}
			if q.findsFieldIn(entry.Value) {
				found = true
				break
			}
		}
		return nil
	})
	return found
}

func (q query) findsFieldIn(value []byte) bool {
	return slices.ContainsFunc(q.fields, func(fieldPath string) bool {
		if fieldPath == allFields {
			return field.Parse(value).Kind == field.Object
		}
		_, err := field.Get(value, fieldPath)
		return err == nil && fieldPath != field.Key
	})
}
