package userfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"kvsh/engine/ospath"
)

// An export keeps a copy of the file that it replaces if that file seems to be an original in a
// format that export does not write, such as a YAML file, and not an earlier export. This file
// helps to tell the two apart, and makes the copy. mustKeepOldFile in package importexport has the
// whole rule.

// exportStart matches the start of an export in the formats below. An export as env, or a CSV table
// of fields, can begin with any text and is not recognized. The pattern is stricter than the
// detection of import, because a false match would destroy a file.
const exportStart = `^(` +
	`\[\n\{"key|\[\]\n$|` + // json
	`(\x{feff}')?key[,\t]value|` + // csv, sheet and tsv
	`BEGIN;\n|` + // sql
	`VERSION=3\nformat=|` + // dump
	`\*\d\r\n|` + // resp
	`set ("|--)|` + // kvsh
	`$)` // an export without keys, in a compressed file

// HasOtherFormat reports whether name is a regular file that seems to be what its extension
// promises, in a format that export does not write. It is false for an empty file and for an export
// that isExport recognizes. It is true for a file that cannot be opened, because that may be an
// original.
//
// writesTable and keyColumn describe the export that is about to replace the file. They matter for
// a file with one JSON object on a single line, which may be the user's own or an exported table of
// one row. It counts as an export only if writesTable is set and the line has the field keyColumn.
// keyColumn is "" for numbered rows, which need no such field.
func HasOtherFormat(name string, writesTable bool, keyColumn string) bool {
	info, err := os.Stat(name)
	hasContent := err == nil && info.Mode().IsRegular() && info.Size() > 0
	if !hasContent || !PromisesOtherFormat(name) {
		return false
	}
	return !isExport(name, writesTable, keyColumn)
}

// isExport reports whether a file can be read, and begins as an export does. HasOtherFormat
// describes the parameters.
func isExport(name string, writesTable bool, keyColumn string) bool {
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
	if !bytes.HasPrefix(start, []byte("{")) {
		return regexp.MustCompile(exportStart).Match(start)
	}

	// In JSON lines, the first line is a whole object, and another object follows. No YAML, INI or
	// TOML file looks like that.
	firstLine, err := content.ReadBytes('\n')
	if err != nil || !json.Valid(firstLine) {
		return false
	}
	if next, err := content.ReadByte(); err == nil {
		return next == '{'
	}
	return writesTable && isExportedRow(firstLine, keyColumn)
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

// IsBinary reports whether a regular file has a NUL byte near its start, which is how Git tells.
// It looks inside a file that is compressed as its name says.
func IsBinary(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	content, err := uncompressed(f)
	if err != nil {
		return false
	}
	start, _ := content.Peek(4096)
	return bytes.IndexByte(start, 0) >= 0
}

// KeptPath returns the path at which ReplaceAndKeep keeps the file called name.
func KeptPath(name string) string {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	return ospath.Join(ospath.Dir(name), keptName(filepath.Base(name)))
}

func keptName(base string) string { return "." + base + ".before-export" }

// keepOriginal gives a second name to a file that is about to be replaced, and returns that name.
// If it can, it uses a hard link, which takes no space and has the same permissions as the file.
//
// As with sed -i.bak, the name is always the same, so a job cannot pile up copies, and any earlier
// copy is removed. The name is hidden, so that a program that loads conf.d/* does not find it.
func keepOriginal(dir *os.Root, name string) (kept string, err error) {
	kept = keptName(name)
	if err := dir.Remove(kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if dir.Link(name, kept) == nil {
		return kept, nil
	}
	return kept, dir.Rename(name, kept) // some file systems have no links
}
