package repair

import (
	"context"
	"maps"
	"slices"
	"strings"

	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// Tables, snapshots and the tail of the log have parity, from which a bad sector can be rebuilt.
// Rebuilding changes nothing on disk, but yields a file system in which the damaged files
// read as they were written. A second check, of that file system, shows what damage remains, and a
// repair works only with that view. So a rebuilt file is held to the same tests as any other.

// A rebuiltView is a database as it reads after rebuilding.
type rebuiltView struct {
	fsys   vfs.FS
	report Report   // the result of checking fsys
	files  []string // the damaged files in which no fault remains, sorted
}

// rebuild applies parity to the files in which a check has found faults or damaged parity.
func rebuild(ctx context.Context, fsys vfs.FS, damaged *Report, mode checkMode) (rebuiltView, error) {
	patched := &vfs.Patched{FS: fsys}
	isPatched := make(map[string]bool)
	for _, name := range damaged.tablesToRebuild() {
		path := damaged.Path
		if !damaged.Snapshot {
			path = ospath.Join(path, name)
		}
		if ok, _ := table.Rebuild(ctx, patched, path); ok {
			isPatched[name] = true
		}
	}
	if slices.ContainsFunc(damaged.Faults, func(f Fault) bool { return f.isInLog() }) {
		if name, ok := rebuildLog(ctx, patched, damaged.Path); ok {
			isPatched[name] = true
		}
	}
	if len(isPatched) == 0 {
		return rebuiltView{fsys: fsys, report: *damaged}, ctx.Err()
	}

	report, err := check(ctx, patched, damaged.Path, mode)
	files := slices.DeleteFunc(slices.Sorted(maps.Keys(isPatched)), func(name string) bool {
		return !damaged.hasFaultIn(name) || report.hasFaultIn(name)
	})
	return rebuiltView{fsys: patched, report: report, files: files}, err
}

// rebuildLog patches the damaged segment of the database at path, if the parity in MARK rebuilds
// it.
func rebuildLog(ctx context.Context, fsys *vfs.Patched, path string) (segment string, ok bool) {
	dir := vfs.At(fsys.FS, path)
	rebuilt, err := log.Rebuild(ctx, dir, vfs.BootOf(dir))
	if rebuilt == nil || err != nil {
		return "", false
	}
	info, err := dir.Stat(rebuilt.File)
	if err != nil {
		return "", false
	}
	fsys.Add(info, vfs.Content(rebuilt.Content))
	return rebuilt.File, true
}

// tablesToRebuild returns the tables, or the snapshot, that have a fault or damaged parity.
func (r *Report) tablesToRebuild() []string {
	names := slices.Clone(r.DamagedParity)
	for _, f := range r.Faults {
		if r.Snapshot || strings.HasPrefix(f.File, table.Dir+"/") {
			names = append(names, f.File)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *Report) hasFaultIn(file string) bool {
	return slices.ContainsFunc(r.Faults, func(f Fault) bool { return f.File == file })
}

// markMendable records in the report of a damaged database what a repair can rebuild.
func (r *Report) markMendable(view *rebuiltView) {
	r.Mendable = view.report.Verdict != VerdictDamaged
	for i := range r.Faults {
		f := &r.Faults[i]
		isGone := r.Mendable && f.Acknowledged != AcknowledgedNo
		f.Mendable = isGone || slices.Contains(view.files, f.File)
	}
}
