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
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"

	"github.com/spf13/cobra"
)

// A source is a path that the user gives to repair --from: a snapshot file, a directory of
// snapshots, or a copy of the database, such as a replica. Package engine/repair reads only plain
// snapshots, which are neither compressed nor encrypted. So withSources works in three steps:
//
//   - load turns each source into plain snapshots, with temporary files where necessary. A file or
//     a database goes into Options.From, all of which the repair uses. The snapshots of a directory
//     are candidates in Options.AnyOf, from which the repair chooses.
//   - dropUselessDirectories finds the directories that have nothing to offer.
//   - runUntilAccepted runs the repair, and repeats it without any source that the repair rejects.
//
// A bad source is normally skipped with a warning; maySkip has the exceptions. If no source is
// left, the command fails instead of repairing without one.

// A sourceSet holds the sources of one repair, and tracks which of them are still usable.
type sourceSet struct {
	c      *cobra.Command
	s      *session.Session
	given  backups.RepairSources // describes the sources for messages, and owns the temporary files
	usable []repairSource

	// firstErr is the error of the first skipped source. The repair fails with it if no source is
	// left.
	firstErr error

	// warnings are about skipped sources. They are shown only if the repair goes on.
	warnings []string
}

// A repairSource is one path of --from. Only one of file and candidates is set.
type repairSource struct {
	path       string
	file       string   // a plain snapshot of a file or a database
	candidates []string // the plain snapshots of a directory
}

func (source repairSource) isDirectory() bool { return source.file == "" }

// isRejectedBy reports whether the error of a repair blames this source.
func (source repairSource) isRejectedBy(err error) bool {
	if about, ok := errors.AsType[sourceError](err); ok {
		return source.file == about.SourcePath()
	}
	return source.isDirectory() && errors.Is(err, repair.ErrNoSnapshot)
}

// A sourceError is an error of package repair about one of its snapshots.
type sourceError interface {
	error
	SourcePath() string
}

// A repairFunc plans or performs a repair from the given sources.
type repairFunc func(repair.Options, *backups.RepairSources) error

// withSources adds the snapshots of the sources at paths to o, and calls run with the result. run
// may be called several times. The temporary snapshots exist until withSources returns.
func withSources(c *cobra.Command, s *session.Session, paths []string, o repair.Options, run repairFunc) error {
	set := sourceSet{c: c, s: s, given: backups.RepairSources{Paths: paths}}
	defer set.given.Remove()

	for _, path := range paths {
		source, err := set.load(path)
		switch {
		case err == nil:
			set.usable = append(set.usable, source)
		case set.maySkip(err):
			set.skip(path, err)
		default:
			return explainSourceError(path, err)
		}
	}
	if err := set.dropUselessDirectories(); err != nil {
		return err
	}

	set.given.FindNewest(c.Context(), s.Path())
	return set.runUntilAccepted(o, run)
}

// runUntilAccepted calls run, and calls it again without any source that run rejects. A snapshot
// may turn out to be bad only when the repair verifies it. Retrying is safe, because a repair that
// rejects a snapshot changes nothing. Each retry has fewer sources, so the loop ends.
func (set *sourceSet) runUntilAccepted(o repair.Options, run repairFunc) error {
	for !set.hasSkippedAll() {
		set.flushWarnings()
		err := run(set.addTo(o), &set.given)
		if err == nil {
			return nil
		}

		rejected := set.pathsRejectedBy(err)
		if len(rejected) == 0 {
			return err
		}
		if !set.maySkip(err) {
			return explainSourceError(rejected[len(rejected)-1], err)
		}
		for _, path := range rejected {
			set.skip(path, err)
		}
	}
	return set.firstErr
}

// hasSkippedAll reports whether there were sources, and none is left.
func (set *sourceSet) hasSkippedAll() bool { return len(set.usable) == 0 && set.firstErr != nil }

func (set *sourceSet) flushWarnings() {
	for _, warning := range set.warnings {
		set.s.Warn(warning)
	}
	set.warnings = nil
}

// pathsRejectedBy returns the paths of the sources that have made a repair fail with err.
func (set *sourceSet) pathsRejectedBy(err error) (paths []string) {
	for _, source := range set.usable {
		if source.isRejectedBy(err) {
			paths = append(paths, source.path)
		}
	}
	return paths
}

// addTo returns o with the usable snapshots.
func (set *sourceSet) addTo(o repair.Options) repair.Options {
	for _, source := range set.usable {
		if !source.isDirectory() {
			o.From = append(o.From, source.file)
		}
		o.AnyOf = append(o.AnyOf, source.candidates...)
	}
	return o
}

// load finds the plain snapshots of a file, a database or a directory of snapshots.
func (set *sourceSet) load(path string) (repairSource, error) {
	if err := dbpath.CheckOnDisk(path); err != nil {
		return repairSource{}, err
	}

	info, err := os.Stat(path)
	switch {
	case err != nil || !info.IsDir():
		// If the path cannot be read, loadState reports the error.
		return set.loadState(path, times.Moment{})
	case dbpath.IsDatabase(path):
		return set.loadState(path, set.momentToCopy(path))
	}
	return set.loadDirectory(path)
}

// momentToCopy returns which state to take from the copy of the database at path. The copy may have
// later writes of its own, which do not belong to the damaged database. The zero Moment stands for
// the newest state.
func (set *sourceSet) momentToCopy(path string) times.Moment {
	damaged, _ := local.InfoOf(nil, set.s.Path())
	copied, err := local.InfoOf(nil, path)
	if err != nil {
		return times.Moment{}
	}

	isAhead := copied.Rev > damaged.Rev

	// The oldest state that the copy can read is the one before HistoryFrom.
	historyReachesBack := copied.HistoryFrom <= damaged.Rev+1
	if isAhead && historyReachesBack {
		return times.Moment{Rev: damaged.Rev}
	}
	return times.Moment{}
}

// loadState returns the source for one state of a snapshot file or a database.
func (set *sourceSet) loadState(path string, at times.Moment) (repairSource, error) {
	file, err := set.snapshotOf(path, &backups.Request{At: at, IsForRepair: true})
	if errors.Is(err, backup.ErrNoSnapshot) {
		const hint = "repair without it; if it is an export, then add the keys that are missing with import --on-conflict keep"
		return repairSource{}, &exit.Error{Err: err, Hint: notice.Hint(hint, "repair")}
	}
	if err != nil {
		return repairSource{}, backups.WithPath(path, err)
	}
	return repairSource{path: path, file: file}, nil
}

// loadDirectory returns the source for a directory of snapshots.
func (set *sourceSet) loadDirectory(path string) (repairSource, error) {
	ctx := set.c.Context()
	var found repair.Options
	notices, err := set.given.AddDirectory(ctx, set.s.Path(), path, set.s.Keys.ForSnapshots(ctx), &found)
	set.s.Tell(notices...)
	if err != nil {
		return repairSource{}, err
	}

	// If an earlier directory has candidates, an empty one is left to dropUselessDirectories.
	candidatesSoFar := set.addTo(found).AnyOf
	if len(candidatesSoFar) == 0 {
		return repairSource{}, repair.ErrNoSnapshot
	}
	return repairSource{path: path, candidates: found.AnyOf}, nil
}

// dropUselessDirectories drops, with a warning, the directories that have no intact snapshot of
// this database, provided that another directory has one. The repair gets the candidates of all
// directories as one list, so it would pass over the useless ones in silence. With --accept-loss, a
// useless directory is an error instead; see maySkip.
func (set *sourceSet) dropUselessDirectories() error {
	directories := slices.DeleteFunc(slices.Clone(set.usable), func(source repairSource) bool { return !source.isDirectory() })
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

// maySkip reports whether the repair may go on without a source that has failed with cause.
//
// It may not with --accept-loss. The user may have seen a plan with this source, on a disk that is
// now unmounted. Without the source, the accepted number can stand for a much larger loss.
func (set *sourceSet) maySkip(cause error) bool {
	// An interrupt or a full disk says nothing about the source.
	mayBeIntact := set.c.Context().Err() != nil || errors.Is(cause, syscall.ENOSPC)
	return !mayBeIntact && !set.acceptsLoss()
}

// skip drops a source that has failed, and remembers the first such failure.
func (set *sourceSet) skip(path string, cause error) {
	set.firstErr = cmp.Or(set.firstErr, explainSourceError(path, cause))
	set.drop(path, cause)
}

// drop removes a source, and prepares the warning about it.
func (set *sourceSet) drop(path string, cause error) {
	set.warnings = append(set.warnings, skippedSourceText(path, cause))
	set.given.Skipped = append(set.given.Skipped, path)
	set.usable = slices.DeleteFunc(set.usable, func(source repairSource) bool { return source.path == path })
}

// explainSourceError returns the error for a repair that stops because the source at path has
// failed.
func explainSourceError(path string, cause error) error {
	if errors.Is(cause, repair.ErrNoSnapshot) {
		return backups.NoSnapshotIn(path)
	}
	return cause
}

func skippedSourceText(path string, cause error) string {
	if about, ok := errors.AsType[sourceError](cause); ok {
		cause = about
	}
	switch {
	case errors.Is(cause, repair.ErrNoSnapshot):
		return fmt.Sprintf("skipped %s: it holds %v", path, repair.ErrNoSnapshot)
	case errors.Is(cause, engine.ErrNoDatabase):
		return fmt.Sprintf("skipped %s: there is no backup or database at that path", path)
	case errors.Is(cause, engine.ErrDamaged):
		return fmt.Sprintf(backups.SkippedFormat, path)
	}
	return fmt.Sprintf("skipped %s: %s", path, strings.TrimPrefix(exit.Message(cause), path+": "))
}

// snapshotOf returns the path of a plain snapshot of the file or database at path. The snapshot of
// a database includes its history. If the history cannot be copied, the snapshot has only the
// state, and the user gets a warning.
func (set *sourceSet) snapshotOf(path string, request *backups.Request) (string, error) {
	found, err := findSource(set.c, set.s, path, request, "")
	if err != nil {
		return "", err
	}
	defer found.Close()
	if found.DB == nil {
		return set.given.FileOf(set.c.Context(), found)
	}

	// FileOf calls found.Copy, which copies only the state. Make it try the history first.
	rev := cmp.Or(request.At.Rev, engine.Newest)
	copyOnlyState := found.Copy
	found.Copy = func(ctx context.Context, dir string) (*vfs.Unlinked, error) {
		file, historyErr := copyState(ctx, backups.WithHistory{DB: found.DB}, path, rev, dir)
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
