package backups

import (
	"path/filepath"
	"strings"

	"kvsh/cmd/internal/exit"
	"kvsh/engine/backup"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// An openDir is the open directory of a Job. The job writes and removes files only through it,
// because another user may be able to put a link in the place of the directory while the job runs.
type openDir struct{ *vfs.Dir }

// withSystemPath returns b with a path that leads into the open directory. That path is not for
// messages.
func (d openDir) withSystemPath(b Backup) *Backup {
	b.Path = d.SystemPath(filepath.Base(b.Path))
	return &b
}

// save calls write with the form of path that leads into the open directory. The result and the
// error have the path that the user knows.
func (d openDir) save(path string, write func(target string) (backup.Info, error)) (backup.Info, error) {
	saved, err := write(d.SystemPath(filepath.Base(path)))
	saved.Path = path
	return saved, d.withUserPathsInText(err)
}

// withUserPathsInText is like WithUserPaths, but also changes the paths that are already part of a
// message.
func (d openDir) withUserPathsInText(err error) error {
	if err == nil {
		return nil
	}
	systemPath, known := ospath.Clean(d.SystemPath(".")), ospath.Clean(d.Path())
	return &exit.Error{Err: err, Msg: strings.ReplaceAll(err.Error(), systemPath, known)}
}
