package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/show/changes"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/format"
)

// A restore or a repair keeps the database that it replaces as NAME-old-TIME.kv. Such an old copy
// counts as a part of the database's past, so even its current values are earlier values. Its
// revisions may mean other commits, and are not compared. These values are erased in it:
//
//   - all values of a target, except a current value that the database keeps too;
//   - a value that was moved to a target, under its old name. The rename may be in the history of
//     the same copy, of a later copy, or of the database.
//
// An encryption has not been confirmed, so it spares what may exist nowhere else: a current value
// that the database does not erase too, and all such values in the copy of an unrelated database.

// An oldCopy is an old copy that has values to erase.
type oldCopy struct {
	path   string
	spans  []engine.Span
	values int64

	// isDamaged means that the copy must be salvaged first. values may then be 0.
	isDamaged bool
}

func (c oldCopy) String() string {
	if c.isDamaged {
		return "any values in " + c.path + " and its damaged parts"
	}
	return format.HumanPlural(c.values, "value") + " in " + c.path
}

// selectInCopies returns the old copies at some paths that have values to erase, oldest first. main
// is the selection in the database itself. Unless maySalvage is set, damage is an error.
func (p *Plan) selectInCopies(ctx context.Context, paths []string, main *selection, maySalvage bool) (copies []oldCopy, _ error) {
	paths = slices.SortedFunc(slices.Values(paths), compareAges)
	moved := slices.Clone(main.moved)
	for _, path := range slices.Backward(paths) {
		sel, values, err := p.selectInCopy(ctx, path, main, moved)
		if err == nil {
			var uncommitted int64
			uncommitted, err = p.countUncommittedInCopy(ctx, path, slices.Concat(main.erased, moved))
			values += uncommitted
		}
		if err == nil && values == 0 {
			_, values = p.countInTables(ctx, quarantinedTables(path), main, slices.Concat(main.erased, moved))
		}
		isDamaged := false
		if maySalvage && (err != nil || values > 0) {
			isDamaged, err = p.needsSalvage(ctx, path, err)
		}
		switch {
		case err != nil:
			return nil, p.copyError(ctx, path, err)
		case isDamaged:
			copies = slices.Insert(copies, 0, oldCopy{path: path, values: values, isDamaged: true})
		case values > 0:
			copies = slices.Insert(copies, 0, oldCopy{path: path, spans: sel.spans(), values: values})
			moved = append(moved, sel.moved...)
		}
	}
	return copies, nil
}

// compareAges orders the paths of a database's old copies, oldest first. A copy that has been set
// aside from another one comes just before it:
//
//	NAME-old-TIME-old-LATER.kv, NAME-old-TIME.kv, NAME-old-TIME-2.kv, NAME-old-TIME-10.kv
func compareAges(a, b string) int {
	split := func(path string) []string {
		return strings.Split(strings.TrimSuffix(path, filepath.Ext(path)), "-old-")
	}
	as, bs := split(a), split(b)
	for i := range min(len(as), len(bs)) {
		timeA, numberA, _ := strings.Cut(as[i], "-")
		timeB, numberB, _ := strings.Cut(bs[i], "-")
		if order := cmp.Or(cmp.Compare(timeA, timeB), len(numberA)-len(numberB), cmp.Compare(numberA, numberB)); order != 0 {
			return order
		}
	}
	return len(bs) - len(as)
}

// selectInCopy returns what to erase in the old copy at path, and the number of these values. main
// is the selection in the database, and moved has the moved values of all later databases.
func (p *Plan) selectInCopy(
	ctx context.Context, path string, main *selection, moved []storedValue,
) (sel *selection, values int64, err error) {
	db, err := local.Open(path, local.Options{ReadOnly: true, MustExist: true})
	if err != nil {
		return nil, 0, err
	}
	defer db.Close()

	isEncryption := p.isEncryption()
	if isEncryption && !isSameDatabase(db.Source(), main.source) {
		sel = &selection{}
		sel.moved, err = findEqual(ctx, db, slices.Concat(main.erased, moved), nil)
		return sel, int64(len(sel.moved)), err
	}
	isErasedInMain := make(map[storedValue]bool)
	for _, v := range main.erased {
		v.Rev = 0
		isErasedInMain[v] = true
	}

	sel = &selection{}
	var erased []storedValue
	for _, t := range p.targets {
		if t.scope == movedToSecret {
			continue
		}
		versions, err := versionsOf(ctx, db, t.QueuedKey, engine.Newest)
		if err != nil {
			return nil, 0, err
		}
		span := engine.Span{Family: t.Family, Key: t.Key, Last: engine.Newest}
		if len(versions) > 0 && !versions[0].Deleted {
			current := versions[0]
			kept, hasKept := main.kept[t.QueuedKey]
			isOnlyHere := !isErasedInMain[storedValue{t.Family, changes.Version{Key: t.Key, Sum: current.sum}}]
			switch {
			case hasKept && current.sum == kept:
				span.Keep = current.Rev
			case isEncryption && isOnlyHere:
				span.Keep, p.isSpared[path] = current.Rev, true
			}
		}
		sel.own = append(sel.own, span)
		erased = append(erased, valuesIn(span, versions)...)
		if err := eachLosingValue(ctx, db, t.QueuedKey, func([]byte) { values++ }); err != nil {
			return nil, 0, err
		}
	}
	values += int64(len(erased))

	sel.moved, err = findEqual(ctx, db, moved, erased)
	if err != nil {
		return nil, 0, err
	}
	err = sel.addMoved(ctx, db, slices.Concat(erased, sel.moved))
	return sel, values + int64(len(sel.moved)), err
}

// isSameDatabase reports whether two results of local.DB.Source name copies of one database.
func isSameDatabase(source, other string) bool {
	id, _, _ := strings.Cut(source, "-")
	return strings.HasPrefix(other, id+"-")
}

// findEqual returns the versions in db that have the key and the value of a wanted one, except
// those in known.
func findEqual(ctx context.Context, db *local.DB, wanted, known []storedValue) (found []storedValue, _ error) {
	isKnown := make(map[storedValue]bool)
	for _, v := range known {
		isKnown[v] = true
	}
	for _, w := range wanted {
		versions, err := versionsOf(ctx, db, dbconn.QueuedKey{Family: w.family, Key: w.Key}, engine.Newest)
		if err != nil {
			return nil, err
		}
		for _, v := range versions {
			w.Rev = v.Rev
			if !v.Deleted && v.sum == w.Sum && !isKnown[w] {
				isKnown[w] = true
				found = append(found, w)
			}
		}
	}
	return found, nil
}

// eraseInCopies erases the values in the old copies of the database. An old copy shares the lock
// that a rewrite of the database holds, so this cannot be a step of that rewrite.
func (p *Plan) eraseInCopies(ctx context.Context) error {
	// A killed rewrite may have left a clone beside a copy. Turn it into an old copy first, because
	// erasing the others also erases the evidence of renames. The real rewrite reports any error.
	for _, c := range p.copies {
		if _, err := os.Lstat(c.path + manifest.FreshSuffix); err == nil {
			_ = p.beginRewrite(ctx, c.path, func() error { return nil })
		}
	}

	// List the copies again after each round, in case a rewrite has found another clone.
	var done []string
	for {
		paths, err := local.OldCopies(p.s.Path(), local.Options{})
		paths = slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(done, path) })
		if err != nil || len(paths) == 0 {
			return err
		}

		err = p.eraseInEach(ctx, paths)
		if err == nil {
			done = append(done, paths...)
		} else if ctx.Err() != nil || !p.s.DB.RefreshIfReplaced(err) {
			return err
		}
	}
}

// eraseInEach erases the values in the old copies at some paths, oldest first.
func (p *Plan) eraseInEach(ctx context.Context, paths []string) error {
	db, err := p.s.Files()
	if err != nil {
		return err
	}
	main, err := selectValues(ctx, db, p.targets, engine.Newest)
	if err != nil {
		return err
	}
	copies, err := p.selectInCopies(ctx, paths, main, false)
	if err != nil {
		return err
	}

	for _, c := range copies {
		prepare := func() ([]engine.Span, error) { return c.spans, p.checkIsOldCopy(c.path) }
		if err := local.ForgetSpans(ctx, c.path, prepare, optionsFor(p.s, c.path)); err != nil {
			return p.copyError(ctx, c.path, err)
		}
	}
	return nil
}

// checkIsOldCopy returns engine.ErrReplaced if path is no longer an old copy. A running forget uses
// such a name for a moment.
func (p *Plan) checkIsOldCopy(path string) error {
	paths, err := local.OldCopies(p.s.Path(), local.Options{})
	if err == nil && !slices.Contains(paths, path) {
		return engine.ErrReplaced
	}
	return err
}

// copyError returns the error for an old copy that cannot be read or rewritten.
func (p *Plan) copyError(ctx context.Context, path string, err error) error {
	if err := p.checkIsOldCopy(path); err != nil {
		return err
	}
	if ctx.Err() != nil || errors.Is(err, engine.ErrBusy) || errors.Is(err, engine.ErrReplaced) {
		return fmt.Errorf("%s: %w", path, err)
	}

	// The error is not wrapped, because its usual advice would be about the wrong database.
	return &exit.Error{
		Code: exit.IO,
		Msg:  fmt.Sprintf("cannot erase the values in the old database %s: %v", path, err),
		Hint: notice.Hint("first remove that directory, or move it to another folder to keep it"),
	}
}
