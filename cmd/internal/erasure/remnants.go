package erasure

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/show/changes"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/ospath"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// A torn tail, a stray log and a file in quarantine/ are remnants: no read finds their writes, and
// a rewrite of the database drops them all. So a remnant with a value to erase is a reason to
// rewrite a database, and one with writes of other keys stops an encryption. Package repair decodes
// those that are logs, and a quarantined table is read here.

// remnantsOf returns the remnants of the database at path. It leaves out the user's own files, which
// a rewrite keeps.
func (p *Plan) remnantsOf(ctx context.Context, path string) (remnants []repair.Remnant, err error) {
	if p.s.Settings.DryRun {
		remnants, err = repair.Remnants(ctx, nil, path) // A dry run waits for no writer.
	} else {
		remnants, err = repair.AllRemnants(ctx, nil, path, p.s.Settings.EngineWait())
	}
	if err != nil || len(remnants) == 0 {
		return nil, err
	}

	files, err := manifest.UserFiles(vfs.At(vfs.OS, path))
	isUserFile := make(map[string]bool)
	for _, f := range files {
		isUserFile[filepath.ToSlash(f.Path)] = true
	}
	return slices.DeleteFunc(remnants, func(r repair.Remnant) bool { return isUserFile[r.File] }), err
}

// countUncommittedInCopy is the total of countUncommitted for the old copy at path.
func (p *Plan) countUncommittedInCopy(ctx context.Context, path string, wanted []storedValue) (total int64, _ error) {
	remnants, err := p.remnantsOf(ctx, path)
	if err != nil {
		return 0, err
	}
	byKey, err := p.countUncommitted(ctx, remnants, wanted)
	for _, n := range byKey {
		total += n
	}
	return total, err
}

// countUncommitted counts the values that filterFor selects in some remnants, by key.
func (p *Plan) countUncommitted(ctx context.Context, remnants []repair.Remnant, wanted []storedValue) (map[dbconn.QueuedKey]int64, error) {
	if len(remnants) == 0 {
		return nil, nil
	}
	filter := p.filterFor(wanted)
	values := make(map[dbconn.QueuedKey]int64)
	count := func(w *engine.Write, isDamaged bool) {
		key := dbconn.QueuedKey{Family: w.Family, Key: w.Key}
		if filter.selects(key, w.Value, isDamaged) {
			values[key]++
		}
	}

	for _, r := range remnants {
		all, err := transactionsOf(ctx, &r)
		if err != nil {
			return nil, err
		}
		for _, u := range all {
			for i := range u.Writes {
				count(&u.Writes[i], u.Bad != "")
			}
			if u.Partial != nil {
				count(u.Partial, true)
			}
		}
	}
	return values, nil
}

// countInTables counts the values that filterFor selects in the readable parts of quarantined tables,
// except those that main keeps. Such tables also repeat committed writes, so ask only about a database
// in which no other value was found.
func (p *Plan) countInTables(ctx context.Context, files []string, main *selection, wanted []storedValue) (keys, values int64) {
	hasValue := make(map[dbconn.QueuedKey]bool)
	for _, file := range files {
		t, err := table.Open(vfs.OS, file, file, table.Assigned{})
		if err != nil {
			continue
		}
		filter := p.filterFor(wanted)
		for key := range filter {
			ikey := table.AppendKey(nil, key.Family, key.Key)
			_ = table.Each(ctx, t.Iter(table.Query{Lo: ikey, Hi: slices.Concat(ikey, []byte{0})}), func(v *table.Version) error {
				kept, hasKept := main.kept[key]
				if filter.selects(key, v.Value, false) && (!hasKept || changes.SumOf(v.Value) != kept) {
					hasValue[key] = true
					values++
				}
				return nil
			})
		}
		t.Release()
	}
	return int64(len(hasValue)), values
}

// A valueFilter has the sums of the values to erase, by key. A key without sums loses all its values.
type valueFilter map[dbconn.QueuedKey][]changes.ValueSum

// filterFor selects the wanted values, and for forget all values of the targets.
func (p *Plan) filterFor(wanted []storedValue) valueFilter {
	filter := make(valueFilter)
	for _, v := range wanted {
		key := dbconn.QueuedKey{Family: v.family, Key: v.Key}
		filter[key] = append(filter[key], v.Sum)
	}
	if !p.isEncryption() {
		for _, t := range p.targets {
			filter[t.QueuedKey] = nil
		}
	}
	return filter
}

// selects reports whether to erase a value. One that is cut off or damaged cannot be compared, so its
// key decides.
func (f valueFilter) selects(key dbconn.QueuedKey, value []byte, isDamaged bool) bool {
	sums, ok := f[key]
	return ok && len(value) > 0 && (sums == nil || isDamaged || hasText(sums, value))
}

// hasText reports whether sums has the sum of a value that is the same text; see secret.IsSameText.
func hasText(sums []changes.ValueSum, value []byte) bool {
	newline := []byte("\n")
	text := bytes.TrimSuffix(value, newline)
	return slices.Contains(sums, changes.SumOf(text)) || slices.Contains(sums, changes.SumOf(slices.Concat(text, newline)))
}

// transactionsOf decodes a remnant. It is empty if another erasure has dropped it meanwhile.
func transactionsOf(ctx context.Context, r *repair.Remnant) ([]repair.Uncommitted, error) {
	all, err := r.Transactions(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return all, err
}

var errHasOtherWrites = errors.New("may have writes that are not in the database")

// checkRemnants returns an error if the erasure would remove what may be the only copy of other
// keys' writes. Unlike forget, an encryption has not been confirmed.
func (p *Plan) checkRemnants(ctx context.Context) error {
	if dbpath.IsURL(p.s.Path()) {
		return nil
	}
	paths := []string{p.s.Path()}
	for _, c := range p.copies {
		paths = append(paths, c.path)
	}
	refusal := func(what, remedy string, review ...string) error {
		return &exit.Error{
			Code: exit.Refused,
			Err:  fmt.Errorf("that would also remove %s, which %w", what, errHasOtherWrites),
			Hint: notice.Note("review them, "+remedy+", and repeat the write", notice.Sh(review...)),
		}
	}

	for _, path := range paths {
		if tables := quarantinedTables(path); len(tables) > 0 {
			return refusal(tables[0], "delete that file", "kvsh", path, "check")
		}
		r, err := p.remnantOfOtherKeys(ctx, path)
		review := []string{"kvsh", path, "log", "--uncommitted"}
		switch {
		case err != nil:
			return err
		case r == nil:
		case r.Kind != repair.TornTail:
			return refusal(ospath.Join(path, r.File), "delete that file", review...)
		case path == p.s.Path():
			return refusal("the torn tail of "+path, "delete them from quarantine/ after the next write", review...)
		default:
			// The file has commits too.
			return refusal("the torn tail of "+path, "move that directory to another folder", review...)
		}
	}
	return nil
}

// quarantinedTables returns the paths of the tables in the quarantine of the database at path.
func quarantinedTables(path string) (files []string) {
	dir := vfs.At(vfs.OS, path)
	entries, _ := dir.ReadDir(manifest.QuarantineDir) // remnantsOf reports any error.
	for _, e := range entries {
		if filepath.Ext(e.Name()) == table.Suffix && !manifest.IsUserFile(dir, manifest.QuarantineDir, e) {
			files = append(files, ospath.Join(path, manifest.QuarantineDir, e.Name()))
		}
	}
	return files
}

// remnantOfOtherKeys returns a remnant of the database at path that has a complete transaction with
// an import, or with writes to other keys than the targets. It returns nil if there is none.
func (p *Plan) remnantOfOtherKeys(ctx context.Context, path string) (*repair.Remnant, error) {
	remnants, err := p.remnantsOf(ctx, path)
	if err != nil || len(remnants) == 0 {
		return nil, err
	}
	isTarget := p.targetKeys()
	isOfOtherKey := func(w engine.Write) bool {
		return !engine.IsReserved(w.Family) && !isTarget[dbconn.QueuedKey{Family: w.Family, Key: w.Key}]
	}
	matters := func(u repair.Uncommitted) bool {
		return u.Bad == "" && (u.Imported > 0 || slices.ContainsFunc(u.Writes, isOfOtherKey))
	}

	for _, r := range remnants {
		if all, err := transactionsOf(ctx, &r); err != nil || slices.ContainsFunc(all, matters) {
			return &r, err
		}
	}
	return nil, nil
}

func (p *Plan) targetKeys() map[dbconn.QueuedKey]bool {
	isTarget := make(map[dbconn.QueuedKey]bool)
	for _, t := range p.targets {
		isTarget[t.QueuedKey] = true
	}
	return isTarget
}
