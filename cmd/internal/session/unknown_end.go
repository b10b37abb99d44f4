package session

import (
	"context"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
)

// Without MARK (see log.Mark), the end of the log is unknown: a log that has lost its last commits
// looks just like a complete one.

// IsEndUnknown reports whether the MARK of the database at path is missing, damaged or from another
// copy. It is like repair.Report.EndUnknown, but does not check the whole database. If an error
// prevents it from finding out, it returns false.
func IsEndUnknown(path string) bool {
	if dbpath.CheckHasFiles(path) != nil {
		return false
	}
	dir := vfs.At(vfs.OS, path)
	man, err := manifest.Read(dir)
	if err != nil {
		return false
	}
	_, reason, err := log.MarkOf(dir, man.Ident.Copy)
	return err == nil && reason != ""
}

// WarnOfUnknownEnd warns if the database at path has lost MARK. It returns an error if the end of its log is damaged too.
func (s *Session) WarnOfUnknownEnd(ctx context.Context, path string) error {
	if !IsEndUnknown(path) {
		return nil
	}
	db, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer db.Close()
	rev, _, err := db.Newest(ctx)
	if err == nil {
		s.Warn(EndUnknownAdvice(rev))
	}
	return err
}

// EndUnknownAdvice returns the warning about a lost MARK for a log that ends at rev, with advice on
// what to do.
func EndUnknownAdvice(rev engine.Rev) string { return dbconn.EndUnknownText(rev) + dbconn.CompareHint }
