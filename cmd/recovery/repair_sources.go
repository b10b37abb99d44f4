package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"

	"github.com/spf13/cobra"
)

// A sourceSet turns the paths of --from into the snapshots of a repair, and skips the sources that turn out to be bad.
type sourceSet struct {
	c     *cobra.Command
	s     *session.Session
	given backups.RepairSources

	usable   []repairSource
	firstErr error    // of a skipped source; it is the result if no source is left
	warnings []string // about skipped sources, not shown yet
}

// A repairSource is one path of --from.
type repairSource struct {
	path       string
	file       string   // a plain snapshot of a file or a database
	candidates []string // the plain snapshots of a directory
}

// A sourceError is an error of package repair about one of its snapshots.
type sourceError interface {
	error
	SourcePath() string
}

// withSources calls run with the snapshots at paths. Only the repair itself verifies a snapshot, and it changes nothing if it rejects
// one. withSources then calls run again without that source.
func withSources(
	c *cobra.Command, s *session.Session, paths []string, o repair.Options, run func(repair.Options, *backups.RepairSources) error,
) error {
	set := sourceSet{c: c, s: s, given: backups.RepairSources{Paths: paths}}
	defer set.given.Remove()
	for _, path := range paths {
		if err := set.add(path); err != nil {
			return err
		}
	}
	if err := set.dropUselessDirectories(); err != nil {
		return err
	}
	set.given.FindNewest(c.Context(), s.Path())
	for len(set.usable) > 0 || set.firstErr == nil {
		for _, warning := range set.warnings {
			s.Warn(warning)
		}
		set.warnings = nil
		err := run(set.addTo(o), &set.given)
		if err == nil {
			return nil
		}
		if err := set.skipRejected(err); err != nil {
			return err
		}
	}
	return set.firstErr
}

// addTo returns o with the usable snapshots.
func (set *sourceSet) addTo(o repair.Options) repair.Options {
	for _, source := range set.usable {
		if source.file != "" {
			o.From = append(o.From, source.file)
		}
		o.AnyOf = append(o.AnyOf, source.candidates...)
	}
	return o
}

// add adds a file, a database or a directory of snapshots, or skips it.
func (set *sourceSet) add(path string) error {
	if err := dbpath.CheckOnDisk(path); err != nil {
		return set.skip(path, err)
	}
	var request backups.Request
	info, err := os.Stat(path)
	switch {
	case err != nil || !info.IsDir(): // It is a file, or else snapshotOf reports the error.
	case dbpath.IsDatabase(path):
		// The copy may have later writes of its own, which do not belong to this database.
		damaged, _ := local.InfoOf(nil, set.s.Path())
		if copied, err := local.InfoOf(nil, path); err == nil && damaged.Rev < copied.Rev && damaged.Rev+1 >= copied.HistoryFrom {
			request.At.Rev = damaged.Rev
		}
	default:
		return set.addDirectory(path)
	}
	file, err := set.snapshotOf(path, &request)
	if errors.Is(err, backup.ErrNoSnapshot) {
		const hint = "repair without it; if it is an export, then add the keys that are missing with import --on-conflict keep"
		return set.skip(path, &exit.Error{Err: err, Hint: notice.Hint(hint, "repair")})
	}
	if err != nil {
		return set.skip(path, backups.WithPath(path, err))
	}
	set.usable = append(set.usable, repairSource{path: path, file: file})
	return nil
}

func (set *sourceSet) addDirectory(path string) error {
	ctx, s := set.c.Context(), set.s
	var found repair.Options
	notices, err := set.given.AddDirectory(ctx, s.Path(), path, s.Keys.ForSnapshots(ctx), &found)
	s.Tell(notices...)
	if err == nil && len(set.addTo(found).AnyOf) == 0 {
		err = repair.ErrNoSnapshot
	}
	if err != nil {
		return set.skip(path, err)
	}
	set.usable = append(set.usable, repairSource{path: path, candidates: found.AnyOf})
	return nil
}

// dropUselessDirectories drops the directories that the repair would pass over in silence, because another one has candidates.
// Like skip, it returns an error instead if the user accepts a loss.
func (set *sourceSet) dropUselessDirectories() error {
	directories := slices.DeleteFunc(slices.Clone(set.usable), func(source repairSource) bool { return source.file != "" })
	if len(directories) < 2 {
		return nil
	}
	useless := slices.DeleteFunc(slices.Clone(directories), set.hasIntactCandidate)
	if err := set.c.Context().Err(); err != nil {
		return err
	}
	if len(useless) == len(directories) {
		return nil // The repair itself rejects them.
	}

	for _, source := range useless {
		if set.acceptsLoss() {
			return backups.NoSnapshotIn(source.path)
		}
		set.drop(source.path, repair.ErrNoSnapshot)
	}
	return nil
}

// hasIntactCandidate reports whether a directory has an intact snapshot that may be of this
// database.
func (set *sourceSet) hasIntactCandidate(directory repairSource) bool {
	database := backups.Identify(set.s.Path())
	id := database.DatabaseID()
	return slices.ContainsFunc(directory.candidates, func(file string) bool {
		b := backups.Read(file)
		mayBeOurs := id == "" || b.DatabaseID() == id
		return mayBeOurs && b.Verify(set.c.Context(), nil) == nil
	})
}

func (set *sourceSet) acceptsLoss() bool { return set.c.Flags().Changed("accept-loss") }

// skipRejected skips the sources that have made a repair fail with err. It returns an error if the repair cannot be tried again.
func (set *sourceSet) skipRejected(err error) error {
	about, isAboutFile := errors.AsType[sourceError](err)
	result := err
	for _, source := range slices.Clone(set.usable) {
		isRejected := source.file == "" && errors.Is(err, repair.ErrNoSnapshot)
		if isAboutFile {
			isRejected = source.file == about.SourcePath()
		}
		if isRejected {
			result = set.skip(source.path, err)
		}
	}
	return result
}

// skip drops a source that has failed, or returns the error that stops the repair instead.
//
// The user who accepts a loss may have seen a plan with this source, on a disk that is now unmounted. Without the source, the same
// number can stand for a much larger loss.
func (set *sourceSet) skip(path string, cause error) error {
	err := cause
	if errors.Is(cause, repair.ErrNoSnapshot) {
		err = backups.NoSnapshotIn(path)
	}
	mayBeIntact := set.c.Context().Err() != nil || errors.Is(err, syscall.ENOSPC)
	if mayBeIntact || set.acceptsLoss() {
		return err
	}
	set.firstErr = cmp.Or(set.firstErr, err)
	set.drop(path, cause)
	return nil
}

// drop removes a source, and prepares the warning about it.
func (set *sourceSet) drop(path string, cause error) {
	if about, ok := errors.AsType[sourceError](cause); ok {
		cause = about
	}
	warning := fmt.Sprintf("skipped %s: %s", path, strings.TrimPrefix(exit.Message(cause), path+": "))
	switch {
	case errors.Is(cause, repair.ErrNoSnapshot):
		warning = fmt.Sprintf("skipped %s: it holds %v", path, repair.ErrNoSnapshot)
	case errors.Is(cause, engine.ErrNoDatabase):
		warning = fmt.Sprintf("skipped %s: there is no backup or database at that path", path)
	case errors.Is(cause, engine.ErrDamaged):
		warning = fmt.Sprintf(backups.SkippedFormat, path)
	}
	set.warnings = append(set.warnings, warning)
	set.given.Skipped = append(set.given.Skipped, path)
	set.usable = slices.DeleteFunc(set.usable, func(source repairSource) bool { return source.path == path })
}

// snapshotOf returns a plain snapshot of the file or database at path. The snapshot of a database includes its history, unless
// only the state can be copied.
func (set *sourceSet) snapshotOf(path string, request *backups.Request) (string, error) {
	found, err := findSource(set.c, set.s, path, request, "")
	if err != nil {
		return "", err
	}
	defer found.Close()
	if found.DB == nil {
		return set.given.FileOf(set.c.Context(), found)
	}
	copyOnlyState := found.Copy
	found.Copy = func(ctx context.Context, dir string) (*vfs.Unlinked, error) {
		file, historyErr := copyState(ctx, backups.WithHistory{DB: found.DB}, path, cmp.Or(request.At.Rev, engine.Newest), dir)
		if historyErr == nil {
			return file, nil
		}
		file, err := copyOnlyState(ctx, dir)
		if err == nil {
			set.s.Warn(unusedHistoryText(path, "it cannot be copied: "+exit.Message(historyErr)))
		}
		return file, err
	}
	return set.given.FileOf(set.c.Context(), found)
}
