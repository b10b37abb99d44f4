package manifest

import (
	"path/filepath"

	"kvsh/engine/vfs"
)

// A repair keeps the damaged database. If the repair has lost nothing, the damaged tables are
// mended: nobody needs to rescue anything from them. The repaired database then has an empty file
// for each in LocksDir, which every later replacement inherits.

func mendedFile(table string) string { return LocksDir + "/.mended-" + filepath.Base(table) }

// MarkMended records that the database in dir has replaced a damaged table file without loss. The
// caller makes the mark durable.
func MarkMended(dir *vfs.Dir, table string) error {
	if err := MakeFolders(dir, LocksDir); err != nil {
		return err
	}
	return vfs.WriteNew(dir, mendedFile(table), nil)
}

// IsMended reports whether the database in dir has the mark of MarkMended for a table file.
func IsMended(dir *vfs.Dir, table string) bool {
	_, err := dir.Stat(mendedFile(table))
	return err == nil
}
