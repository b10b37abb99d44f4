package userfile

import (
	"path/filepath"
	"slices"
	"strings"

	"kvsh/format/files"
)

// otherFormats are the extensions of well-known formats that export does not write.
const otherFormats = `yaml yml toml xml html htm md pdf cfg plist  xlsx xls ods  parquet avro orc arrow feather msgpack bson
	db sqlite sqlite3 duckdb mdb kvs kv  age gpg pgp asc enc  zip zst xz bz2 lz4 br 7z rar tar tgz`

// IsCompressed reports whether a file of this name is written with gzip.
func IsCompressed(name string) bool { return strings.EqualFold(filepath.Ext(name), ".gz") }

// UnwritableExtension returns the extension of a name, before .gz and in lower case, if it stands for a format that
// export does not write. Otherwise it returns "".
func UnwritableExtension(name string) string {
	extension := filepath.Ext(strings.TrimSuffix(strings.ToLower(name), ".gz"))
	f := files.FormatOfName(name)
	if f != files.Unknown && !f.IsWritten() || slices.Contains(strings.Fields(otherFormats), strings.TrimPrefix(extension, ".")) {
		return extension
	}
	return ""
}
