package userfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"os"
	"regexp"
	"strings"

	"kvsh/format/files"
)

// An export asks before it replaces an original in a format that export does not write, such as a
// YAML file. A job that repeats its export under such a name must not be asked, so this file tells
// an original from an earlier export. The tests are stricter than the detection of import, because
// a false match would destroy a file.

// exportStart matches the start of an export in the formats below.
const exportStart = `^(` +
	`\[\n\{["}]|\[\]\n$|` + // json
	`\x{feff}?"?'?key([,\t]value|"?[^[:alnum:]]value[^[:alnum:]]expires)|` + // csv, sheet and tsv
	`BEGIN;\n|\.bail on\n|` + // sql
	`VERSION=3\nformat=|` + // dump
	`\*\d\r\n|` + // resp
	`set ("|--)|` + // kvsh
	`$)` // an export without keys, in a compressed file

// envExport matches a whole export as env.
const envExport = `^(\w+=('[^']*'|\\')+\n)+$`

// documentStart matches a first line that belongs to a settings file or a document rather than to a
// table: a comment, a section, markup, a list item or an assignment.
const documentStart = `^\s*([#;%/<[{-]|[^,\t]*(=|:\s))`

// An Export describes the export that is about to replace a file. An export as env or as a table
// has no fixed start, so an earlier one is recognized only if the new export is of the same kind.
type Export struct {
	Format    files.Format
	IsTable   bool   // the fields of the values are columns
	KeyColumn string // of a table; "" for numbered rows. It may list several fields, as in "year,id".
	Separator byte   // as in files.ExportOptions
}

// HasOtherFormat reports whether name is a regular file that seems to be what its extension
// promises, in a format that export does not write. It is false for an empty file and for an
// earlier export. It is true for a file that cannot be opened, because that may be an original.
func HasOtherFormat(name string, next Export) bool {
	info, err := os.Stat(name)
	hasContent := err == nil && info.Mode().IsRegular() && info.Size() > 0
	return hasContent && PromisesOtherFormat(name) && !isExport(name, next)
}

// isExport reports whether a file can be read, and begins as an export does.
func isExport(name string, next Export) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	content, err := uncompressed(f)
	if err != nil {
		return false
	}

	start, _ := content.Peek(32)
	switch {
	case bytes.HasPrefix(start, []byte("{")):
		return isJSONLines(content, next)
	case regexp.MustCompile(exportStart).Match(start):
		return true
	case next.Format == files.Env:
		return regexp.MustCompile(envExport).MatchReader(content)
	case next.IsTable && IsDelimited(next.Format):
		firstLine, err := content.ReadBytes('\n')
		return err == nil && isExportedHeader(string(firstLine), next)
	}
	return false
}

// isJSONLines reports whether the first line is a whole object, and another object follows. No
// YAML, INI or TOML file looks like that. A single line may be the user's own, and counts only if
// it could be a row of the table that is exported next.
func isJSONLines(content *bufio.Reader, next Export) bool {
	firstLine, err := content.ReadBytes('\n')
	if err != nil || !json.Valid(firstLine) {
		return false
	}
	if following, err := content.ReadByte(); err == nil {
		return following == '{'
	}
	return next.IsTable && isExportedRow(firstLine, next.KeyColumn)
}

// isExportedHeader reports whether a line could be the header of a CSV or TSV table with the key
// column and the separator of next. The other columns depend on the data, and may differ from one
// export to the next.
func isExportedHeader(line string, next Export) bool {
	if next.Separator != 0 {
		line = strings.ReplaceAll(line, string(next.Separator), ",")
	}
	if next.KeyColumn == "" {
		isText := !strings.ContainsFunc(line, func(r rune) bool { return r < '\t' })
		return isText && !regexp.MustCompile(documentStart).MatchString(line)
	}

	firstField, _, _ := strings.Cut(next.KeyColumn, ",")
	isSeparator := func(r rune) bool { return strings.ContainsRune(",\t\n", r) }
	for cell := range strings.FieldsFuncSeq(line, isSeparator) {
		name := strings.Trim(cell, "\ufeff\"'")
		if name == firstField || name == firstField+"_b64" {
			return true
		}
	}
	return false
}

// isExportedRow reports whether a line of JSON could be a row of a table with the given key column.
// keyColumn may list several fields, as in "year,id".
func isExportedRow(line []byte, keyColumn string) bool {
	// An export has no white space between its tokens.
	var compact bytes.Buffer
	err := json.Compact(&compact, line)
	if err != nil || !bytes.Equal(compact.Bytes(), bytes.TrimSuffix(line, []byte("\n"))) {
		return false
	}
	if keyColumn == "" {
		return true
	}

	// The first key field can appear as "year":, as the start of "year,id":, or as "year_b64":.
	firstField, _, _ := strings.Cut(keyColumn, ",")
	for _, ending := range []string{`":`, `,`, `_b64":`} {
		if bytes.Contains(line, []byte(`"`+firstField+ending)) {
			return true
		}
	}
	return false
}

// uncompressed returns the content of a file, which is decompressed if its name ends in .gz.
func uncompressed(f *os.File) (*bufio.Reader, error) {
	if !IsCompressed(f.Name()) {
		return bufio.NewReader(f), nil
	}
	content, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	return bufio.NewReader(content), nil
}
