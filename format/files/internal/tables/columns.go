package tables

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/charset"
	"kvsh/format/files/internal/codec"
)

// Once the header is known, each column gets a role: key, value, metadata or extra. If the options
// select fields (--key, --value or --number), they name the key and value columns. Otherwise the
// columns must be named as in a kvsh export, although a table of two columns may be taken for keys
// and values. For the header name,key,value,ttl:
//
//	options                   key   value                    metadata  dropped
//	none                      key   value                    ttl       name
//	--key name                name  JSON object of the rest
//	--key name --value value  name  value                              key, ttl

// A column is the zero-based position of a field in each row of a table.
type column int

// noColumn stands for a column that the table does not have.
const noColumn column = -1

func (c column) exists() bool { return c >= 0 }

// cellIn returns the cell that a row has in column c, or nil if the column does not exist.
func (c column) cellIn(fields [][]byte) []byte {
	if !c.exists() {
		return nil
	}
	return fields[c]
}

// base64Suffix ends the name of a column whose cells are encoded in base64.
const base64Suffix = "_b64"

// A columnPair holds the two columns in which a key or value can appear: NAME for text, and
// NAME_b64 for binary data. A table may lack either or both.
type columnPair struct {
	plain, base64 column
}

func (p columnPair) exists() bool           { return p.plain.exists() || p.base64.exists() }
func (p columnPair) includes(c column) bool { return c == p.plain || c == p.base64 }

// decode returns the data that a row has in either column. It decodes base64 into buf. It returns
// false if the base64 is invalid, or if both cells are filled.
func (p columnPair) decode(fields [][]byte, buf *[]byte) (data []byte, ok bool) {
	plain, encoded := p.plain.cellIn(fields), p.base64.cellIn(fields)
	if len(encoded) == 0 {
		return plain, true
	}

	decoded, err := base64.StdEncoding.AppendDecode((*buf)[:0], encoded)
	if err != nil || len(plain) > 0 {
		return nil, false
	}
	*buf = decoded
	return decoded, true
}

// columns holds the column names of a table and the role of each column.
type columns struct {
	names   []string        // unique, in the order of the table
	isTaken map[string]bool // names, as a set
	unnamed []bool          // whether each column had no name, and is named after its position
	renamed []string        // the new names of columns that had a duplicate name

	duplicates map[string][]string // renamed, by the name in the header

	// These columns supply the key and the value.
	key, value columnPair
	keyParts   []column // the columns of a composite key, as in --key a,b

	// These columns hold metadata. They exist only if the options select no fields.
	family    column
	expiries  []column // from left to right
	rev, time column   // both or neither exist
	op        column   // only in the output of the log command

	// extra are the remaining columns. They are dropped, unless the value is a JSON object of all
	// columns.
	extra []column
}

// areKnown reports whether the columns have been named, which happens before the first record.
func (c *columns) areKnown() bool { return c.names != nil }

func (c *columns) isSingle() bool        { return len(c.names) == 1 }
func (c *columns) isLog() bool           { return c.op.exists() }
func (c *columns) hasCompositeKey() bool { return len(c.keyParts) > 0 }

// setColumns names the columns of the table and assigns their roles. A column with an empty name is
// named after its position.
func (t *Reader) setColumns(names ...string) error {
	// JSON cannot hold a name that is not UTF-8.
	needsUTF8 := t.Opt.Encoding != charset.Bytes || t.Opt.MakesObjects()

	cols := columns{isTaken: map[string]bool{}, duplicates: map[string][]string{}}
	for _, name := range names {
		switch {
		case needsUTF8 && !utf8.ValidString(name):
			return t.In.EncodingError()
		case cols.isTaken[name] && mustBeUnique(name, t.Opt):
			return t.In.LineError("two columns are named "+format.QuoteStart([]byte(name)), codec.NumberSuggestion())
		case name == "":
			cols.addUnnamed()
		default:
			cols.addNamed(name)
		}
	}
	cols.assignRoles(t.Opt)

	t.cols = cols
	t.Report.Duplicates = cols.duplicates
	t.Out.NamesFamilies = cols.family.exists()
	return nil
}

// mustBeUnique reports whether a second column with this name is an error instead of being renamed.
// That is so for the single key column, the value column and, if the options select no fields, the
// columns of an export.
func mustBeUnique(name string, o *codec.Options) bool {
	isKey := !o.Number && strings.EqualFold(name, o.KeyName())
	isValue := strings.EqualFold(name, o.Value)
	isExportField := !o.SelectsFields() && slices.Contains(codec.ExportFields, strings.ToLower(name))
	return isKey || isValue || isExportField
}

// addNamed adds a column. It renames the column if its name is taken.
func (c *columns) addNamed(name string) {
	unique := c.claimName(name)
	if unique != name {
		c.renamed = append(c.renamed, unique)
		c.duplicates[name] = append(c.duplicates[name], unique)
	}
	c.names = append(c.names, unique)
	c.unnamed = append(c.unnamed, false)
}

// addUnnamed adds an extra column that is named after its number.
func (c *columns) addUnnamed() {
	i := len(c.names)
	name := c.claimName(numberedColumn(i))
	c.names = append(c.names, name)
	c.unnamed = append(c.unnamed, true)
	c.extra = append(c.extra, column(i))
}

// numberedColumn returns the default name of the column with zero-based index i.
func numberedColumn(i int) string { return "column" + strconv.Itoa(i+1) }

// claimName reserves a unique name for the next column, and returns it. While the name is taken, it
// appends the 1-based number of that column, so a second "price" in column 3 becomes price_3.
func (c *columns) claimName(name string) string {
	for c.isTaken[name] {
		name += "_" + strconv.Itoa(len(c.names)+1)
	}
	c.isTaken[name] = true
	return name
}

// assignRoles finds the columns that the options ask for.
func (c *columns) assignRoles(o *codec.Options) {
	noPair := columnPair{plain: noColumn, base64: noColumn}
	c.key, c.value = noPair, noPair
	c.family, c.rev, c.time, c.op = noColumn, noColumn, noColumn, noColumn

	if !o.Number {
		c.key = c.findPair(o.KeyName())
	}
	// Commas separate the parts of a composite key, unless a column really has the whole name.
	if strings.Contains(o.Key, ",") && !c.key.plain.exists() {
		for name := range strings.SplitSeq(o.Key, ",") {
			c.keyParts = append(c.keyParts, c.find(name))
		}
		// The whole name may also exist only as NAME_b64. Use that column if a part is missing.
		if c.key.base64.exists() && slices.Contains(c.keyParts, noColumn) {
			c.keyParts = nil
		}
	}

	if o.Value != "" {
		c.value = c.findPair(o.Value)
	}
	if !o.SelectsFields() {
		c.assignExportRoles()
	}
	c.extra = c.withoutRole()
}

// assignExportRoles finds the columns of a kvsh export, and the metadata columns that the commands
// get and log print.
func (c *columns) assignExportRoles() {
	c.value = c.findPair("value")
	c.family = c.find("cf")

	for _, name := range codec.ExpiryFields {
		if c.has(name) {
			c.expiries = append(c.expiries, c.find(name))
		}
	}
	slices.Sort(c.expiries)

	if c.has("rev") && c.has("time") {
		c.rev = c.find("rev")
		c.time = c.find("time")
		if c.has("author") {
			c.op = c.find("op")
		}
	}
}

// withoutRole returns the columns that are neither part of the record nor metadata of get or log.
func (c *columns) withoutRole() (extra []column) {
	var metadata []string
	switch {
	case c.isLog():
		metadata = codec.LogFields
	case c.rev.exists():
		metadata = []string{"rev", "time"}
	}

	used := []column{c.key.plain, c.key.base64, c.value.plain, c.value.base64, c.family}
	used = slices.Concat(used, c.expiries, c.keyParts)
	for i, name := range c.names {
		if !slices.Contains(used, column(i)) && !slices.Contains(metadata, strings.ToLower(name)) {
			extra = append(extra, column(i))
		}
	}
	return extra
}

// find returns the named column, or noColumn. If no name matches exactly, it ignores case and
// surrounding spaces.
func (c *columns) find(name string) column {
	i := slices.Index(c.names, name)
	if i < 0 && name != "" {
		i = slices.IndexFunc(c.names, func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), name) })
	}
	return column(i)
}

func (c *columns) findPair(name string) columnPair {
	return columnPair{plain: c.find(name), base64: c.find(name + base64Suffix)}
}

func (c *columns) has(name string) bool { return c.find(name).exists() }

// hasKey reports whether the table has the columns that its keys are made from.
func (c *columns) hasKey(o *codec.Options) bool {
	hasAllParts := c.hasCompositeKey() && !slices.Contains(c.keyParts, noColumn)
	return o.Number || c.key.exists() || hasAllParts
}

// hasRequired reports whether the table has the required key and value columns.
func (c *columns) hasRequired(o *codec.Options) bool {
	hasValue := o.MakesObjects() || c.value.exists()
	return c.hasKey(o) && hasValue
}

// lastRequired returns the rightmost key or value column, or noColumn. A row that ends before it is
// refused, whereas other short rows are padded. The parts of a composite key do not count.
func (c *columns) lastRequired() column {
	return max(c.key.plain, c.key.base64, c.value.plain, c.value.base64)
}

// missingName returns the name of the first required column that the table lacks.
func (c *columns) missingName(o *codec.Options) string {
	if c.hasKey(o) {
		return cmp.Or(o.Value, "value")
	}
	part := slices.Index(c.keyParts, noColumn)
	if part >= 0 {
		return strings.Split(o.Key, ",")[part]
	}
	return o.KeyName()
}

func (t *Reader) checkRequiredColumns() error {
	if !t.cols.hasRequired(t.Opt) {
		return t.missingColumnError()
	}
	return nil
}

// missingColumnError returns the error for a table that lacks a required column.
func (t *Reader) missingColumnError() *codec.InputError {
	missing := t.cols.missingName(t.Opt)
	return t.NoFieldError(t.cols.names, missing, t.keySuggestions(t.cols.names, missing))
}

// namesRequiredColumns reports whether the current row, at offset at in the window, would be a
// header with all required columns.
func (t *Reader) namesRequiredColumns(at int) bool {
	cols := columns{names: t.cellNames(at)}
	for i, name := range cols.names {
		cols.names[i] = cmp.Or(name, numberedColumn(i))
	}
	cols.assignRoles(t.Opt)
	return cols.hasRequired(t.Opt)
}

// cellNames returns the cells of the current row as column names. The row starts at offset at in
// the window. It trims spaces and, in a sheet (see sheet.go), removes the marks that protect the
// names.
func (t *Reader) cellNames(at int) []string {
	marked, hasBases := t.markedColumn(t.fields), t.hasBases(t.fields)
	isSheet := t.isSheetHeader(t.fields)
	// When a sheet is merged into stored records, its names must match the stored fields exactly.
	// So their spaces are kept, even if a spreadsheet has dropped the quotes that protected them.
	keepsSpaces := t.comesBack(t.fields)

	names := make([]string, len(t.fields))
	for i, field := range t.fields {
		name := string(field)
		if !keepsSpaces {
			name = trimName(field, t.In.Window()[at+t.starts[i]:])
		}
		if isSheet {
			name = format.SheetName(name, hasBases || i == 0 || column(i) == marked)
		}
		names[i] = name
	}
	return names
}

// trimName returns a cell of the header without the spaces around it, unless the cell is quoted or
// escaped. raw is the input from the start of the cell onward.
func trimName(field, raw []byte) string {
	name := string(field)
	isVerbatim := bytes.HasPrefix(raw, field)
	if !isVerbatim {
		return name
	}
	name = strings.TrimSpace(strings.TrimPrefix(name, codec.ByteOrderMark))

	// The parser has left the quotes in place if a space preceded them.
	isInQuotes := len(name) > 1 && name[0] == '"' && name[len(name)-1] == '"'
	if isInQuotes && raw[0] != '"' {
		return name[1 : len(name)-1]
	}
	return name
}
