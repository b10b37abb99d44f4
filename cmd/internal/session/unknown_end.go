package session

import (
	"context"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/vfs"
)

// IsEndUnknown reports whether the database has lost MARK, like repair.Report.EndUnknown but without a check.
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

// EndUnknownAdvice says what follows from the loss of MARK, for a log that ends at rev, and what to do about it.
func EndUnknownAdvice(rev engine.Rev) string { return dbconn.EndUnknownText(rev) + dbconn.CompareHint }
