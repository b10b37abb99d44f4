package backups

import (
	"path/filepath"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/backup"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// An openDir is the backup directory of a Job, held open for the whole run. The job writes and
// removes files only through it, because another user may be able to put a link in the place of the
// directory while the job runs.
//
// A file therefore has two paths. The user's path, such as backups/notes.kvs, is for messages. The
// system path leads through the open descriptor in /proc, and is for file operations. This needs
// Linux and /proc. Elsewhere the directory is not held, and both paths are the same; see
// vfs.Dir.Hold.
type openDir struct{ *vfs.Dir }

// withSystemPath returns a copy of b that has the system path.
func (d openDir) withSystemPath(b Backup) *Backup {
	b.Path = d.SystemPath(filepath.Base(b.Path))
	return &b
}

// save calls write with the system path for path. The result and the error have the user's path.
func (d openDir) save(path string, write func(target string) (backup.Info, error)) (backup.Info, error) {
	saved, err := write(d.SystemPath(filepath.Base(path)))
	saved.Path = path
	return saved, d.withUserPathsInText(err)
}

// withUserPathsInText replaces the system paths in the message of err with the user's paths. Unlike
// Dir.WithUserPaths, it also finds the paths that are already formatted into the text.
func (d openDir) withUserPathsInText(err error) error {
	if err == nil {
		return nil
	}
	systemPath, known := ospath.Clean(d.SystemPath(".")), ospath.Clean(d.Path())
	return &exit.Error{Err: err, Msg: strings.ReplaceAll(err.Error(), systemPath, known)}
}
