package userfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"kvsh/engine/ospath"
)

// exportStart matches the start of an export as json, csv, sheet, tsv, sql, dump, resp or kvsh, or
// an empty file.
const exportStart = `^(\[\n\{"key|\[\]\n$|(\x{feff}')?key[,\t]value|BEGIN;\n|VERSION=3\nformat=|\*\d\r\n|set ("|--)|$)`

// HasOtherFormat reports whether name is a regular file that seems to be what its extension
// promises, in a format that export does not write. It is false for an empty file and for an export.
//
// A table with one row looks like a user's JSON. It counts as an export only if a table is to
// replace it, and it has the key column of that table, which is "" for numbered rows.
func HasOtherFormat(name string, writesTable bool, keyColumn string) bool {
	info, err := os.Stat(name)
	if err != nil || !PromisesOtherFormat(name) || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}

	f, err := os.Open(name)
	if err != nil {
		return true
	}
	defer f.Close()
	var content io.Reader = f
	if IsCompressed(name) {
		if content, err = gzip.NewReader(f); err != nil {
			return true
		}
	}

	r := bufio.NewReader(content)
	if start, _ := r.Peek(32); !bytes.HasPrefix(start, []byte("{")) {
		return !regexp.MustCompile(exportStart).Match(start)
	}

	line, err := r.ReadBytes('\n')
	var compact bytes.Buffer
	if err != nil || json.Compact(&compact, line) != nil {
		return true
	}
	if next, err := r.ReadByte(); err == nil {
		return next != '{' // JSON lines are neither YAML, INI nor TOML
	}

	firstColumn, _, _ := strings.Cut(keyColumn, ",")
	hasKey := keyColumn == ""
	for _, ending := range []string{`":`, `,`, `_b64":`} {
		hasKey = hasKey || bytes.Contains(line, []byte(`"`+firstColumn+ending))
	}
	isRow := writesTable && hasKey && compact.Len() == len(line)-1
	return !isRow
}

// IsBinary reports whether a regular file has a NUL byte near its start, which is how Git tells.
// It looks inside a file that is compressed as its name says.
func IsBinary(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	var content io.Reader = f
	if IsCompressed(name) {
		if content, err = gzip.NewReader(f); err != nil {
			return false
		}
	}
	start, _ := bufio.NewReader(content).Peek(4096)
	return bytes.IndexByte(start, 0) >= 0
}

// IsSQLite reports whether a regular file is a database of sqlite3.
func IsSQLite(name string) bool {
	const magic = "SQLite format 3\x00"
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	start, _ := bufio.NewReader(f).Peek(len(magic))
	return string(start) == magic
}

// KeptPath returns the path at which ReplaceAndKeep keeps the file called name.
func KeptPath(name string) string {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	return ospath.Join(ospath.Dir(name), keptName(filepath.Base(name)))
}

func keptName(base string) string { return "." + base + ".before-export" }

// keepOriginal gives a second name to a file that is about to be replaced, and returns that name. A
// link takes no space, and has the same readers. As with sed -i.bak, the name is always the same, so
// a job cannot pile up copies. It is hidden, so that a program that loads conf.d/* does not find it.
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
