package changes

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbconn/past"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/importer/datafile"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/format"
	"kvsh/format/files"
)

// This file has the three stages of comparing two states, which diff and the previews of other
// commands combine as they need:
//
//  1. Open the states. ParseSide turns an operand into a Side, and ViewSides or ViewCommits opens a
//     read transaction on each state.
//  2. Find the differences, with EachDiff, or with EachQueuedDiff for an open transaction.
//  3. Print them. DiffRows, DryRunRows, FoldedDiffRows and DiffPatch each return a function to
//     write one difference, and a function to call after the last.
//
// "Family" is short for column family. The default family has the empty name.

// EachDiff calls f with each difference of two states in a range of keys. If family is empty, it
// compares all families except the internal ones. It ignores r.Limit, because only the caller knows
// which differences it shows.
func EachDiff(ctx context.Context, family string, from, to engine.Tx, r engine.Range, f func(family string, d history.Difference) error) error {
	r.Limit = 0
	families, err := familiesToCompare(family, from, to)
	if err != nil {
		return err
	}
	for _, family := range families {
		for d, err := range history.Diff(ctx, from.In(family), to.In(family), r) {
			if err == nil {
				err = f(family, d)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// familiesToCompare returns the chosen family, or else all families except the internal ones.
func familiesToCompare(chosen string, from, to engine.Tx) ([]string, error) {
	if chosen != "" {
		return []string{chosen}, nil
	}
	a, err := query.Families(from)
	if err != nil {
		return nil, err
	}
	b, err := query.Families(to)
	if err != nil {
		return nil, err
	}
	all := slices.Concat([]string{""}, a, b)
	slices.Sort(all)
	return slices.Compact(all), nil
}

// DiffRows returns a function that writes a difference: lines for people, or a row for programs, in jsonl unless another
// mode was chosen. Call end after the last difference.
func DiffRows(s *session.Session) (write func(family string, d history.Difference) error, end func() error) {
	return diffRows(s, s.Options())
}

// DryRunRows is like DiffRows, for a dry run whose output is the list of its changes. A person at a
// terminal gets a session.Preview instead.
func DryRunRows(s *session.Session) (write func(family string, d history.Difference) error, end func() error) {
	preview := s.NewPreview()
	if preview == nil || !s.ForPeople() {
		return DiffRows(s)
	}

	// Show no empty preview, because the command explains an empty result itself.
	isEmpty := true
	write = func(family string, d history.Difference) error {
		isEmpty = false
		preview.Add(family, d)
		return nil
	}
	end = func() error {
		if !isEmpty {
			preview.Show()
		}
		return nil
	}
	return write, end
}

// FoldedDiffRows is like DiffRows, but shows people a change that many keys share in one line; see
// foldingWriter. That line can hide values, so nothing is folded in a preview of changes that are
// not yet committed.
func FoldedDiffRows(s *session.Session, o format.Options, f Folding) (write func(family string, d history.Difference) error, end func() error) {
	isPreview := s.Settings.DryRun || s.DB.InTx()
	if isPreview || !o.ForPeople() {
		return diffRows(s, o)
	}
	w := newFoldingWriter(s, o, f)
	return w.write, w.end
}

func diffRows(s *session.Session, o format.Options) (write func(family string, d history.Difference) error, end func() error) {
	if o.ForPeople() {
		return func(family string, d history.Difference) error {
			_, err := io.WriteString(s.Data, ChangeText(&o, family, d)+"\n")
			return err
		}, func() error { return nil }
	}

	rows := format.NewRows(s.Data, o.WithDefault(format.JSONL), session.Columns("op", "cf", "key", "old", "new", "rev", "old_expires", "expires")...)
	return func(family string, d history.Difference) error {
		// People read a drawn table, so it must not reveal a secret either.
		if o.IsDrawn() {
			d = withoutPlainText(d)
		}
		return rows.Row(diffCells(family, d)...)
	}, rows.Close
}

func diffSign(d history.Difference) string {
	switch {
	case d.New == nil:
		return "-"
	case d.Old == nil:
		return "+"
	}
	return "~"
}

// diffCells returns the row of a difference, in the order of the columns that diffRows declares.
func diffCells(family string, d history.Difference) []any {
	var oldValue, oldExpires, newValue, newExpires, rev any // nil is an absent cell
	if d.Old != nil {
		oldValue, oldExpires = d.Old.Value, d.Old.Expires
	}
	if d.New != nil {
		newValue, newExpires = d.New.Value, d.New.Expires
		rev = session.RevCell(d.New.Rev)
	}
	return []any{diffSign(d), OrAbsent(family), d.Key, oldValue, newValue, rev, oldExpires, newExpires}
}

// DiffPatch is like DiffRows, but writes a patch that import can apply.
func DiffPatch(out io.Writer) (write func(family string, d history.Difference) error, end func() error, err error) {
	x, err := files.NewExporter(out, files.Kvsh, files.ExportOptions{})
	isEmpty := true
	write = func(family string, d history.Difference) error {
		isEmpty = false
		r := files.Record{Family: family, Key: []byte(d.Key), Delete: d.New == nil}
		if d.New != nil {
			r.Value, r.Expires = d.New.Value, d.New.Expires
		}
		return x.Write(r)
	}
	end = func() error {
		if isEmpty {
			_, err := io.WriteString(out, files.EmptyPatch)
			return err
		}
		return x.Close()
	}
	return write, end, err
}

// A Side is one of the two states to compare: a moment of this database, or the newest state of
// another database, snapshot or data file. The zero Side is the current state of this database.
type Side struct {
	at   times.Moment // used only if Path is empty
	Path string       // the other database, snapshot or data file; empty for this database
	Key  string       // the field that identifies a row, if Path is a table

	AsMap datafile.MapUse // whether a JSON object in Path may be read as keys and values

	Input        io.Reader    // the content of Path, if its name does not say that it is a data file
	Format       files.Format // the format of Input, if it is known
	ComparedWith string       // the other operand, whose format Input may have

	// OnTable, if it is not nil, is called with the header when Path has been opened as a table.
	OnTable func(session.Header)
}

// ParseSide parses an operand of diff: a revision, a time, an age or a path.
func ParseSide(text string) (Side, error) {
	at, err := times.ParseMoment(text, time.Now())
	// If the text is both a valid moment and the name of a data file, the moment wins.
	if session.OperandNamesDatabase(text) && (err != nil || !datafile.Is(text)) {
		return Side{Path: text}, nil
	}
	if err != nil && datafile.IsMissing(text) {
		return Side{}, exit.Usagef("no such file: %s", text)
	}

	// If the text is not a valid operand, guess what the user meant.
	if err != nil {
		usage := exit.Usagef("not a revision, time or database: %q", text).
			WithHint("use a revision (913), an age (10m), a time ('2026-01-31 08:00'), an existing data file, or a path that contains / or ends in .kv or .kvs")
		switch {
		case dbpath.IsDatabase(text):
			usage.Hint = notice.Note("that is a database; write it as a path", notice.Respell(text, "./"+text))
		case dbpath.IsOccupied(text):
			usage.Err = &dbpath.MissingError{Path: text} // It may be a directory of snapshots, which gets its own hint.
		}
		err = usage
		if a, b, ok := strings.Cut(text, ".."); ok && a != "" && b != "" {
			err = &exit.Error{Err: err, Hint: notice.Hint("pass the two revisions as separate arguments", "diff", a, b)}
		}
	}
	return Side{at: at}, err
}

// ViewSides runs fn on the two states that the operands of diff name. A single side is compared
// with the current state. Without any side, the states are those before and after the last
// transaction, and fn is not called if there is none.
func ViewSides(ctx context.Context, s *session.Session, sides []Side, fn func(from, to engine.Tx) error) error {
	switch len(sides) {
	case 0:
		return viewLastCommit(ctx, s, fn)
	case 1:
		sides = append(sides, Side{Key: sides[0].Key, AsMap: sides[0].AsMap, OnTable: sides[0].OnTable})
	}
	return ViewSide(ctx, s, sides[0], func(from engine.Tx) error {
		return ViewSide(ctx, s, sides[1], func(to engine.Tx) error { return fn(from, to) })
	})
}

// ViewSide runs fn on the state that side names.
func ViewSide(ctx context.Context, s *session.Session, side Side, fn func(engine.Tx) error) (err error) {
	// If the session's database is itself a data file, open it again with the options of the side.
	if side.Path == "" && side.at.IsNow() && datafile.Is(s.Path()) {
		side.Path = s.Path()
	}
	if side.Path == "" {
		store, err := s.DB.Open(dbconn.ToRead)
		if err != nil {
			return err
		}
		return past.ViewAndWarn(ctx, s, store, side.at, fn)
	}

	// Open the other store read-only, with the session's other options. If it is damaged, the error
	// must name it, or the hint would be about the session's database.
	key := s.DB.OpenedAs()
	key.Path, key.ReadOnly = s.Database(side.Path), true
	key.Table = datafile.Options{
		Key: side.Key, NeedsKey: true, AsMap: side.AsMap, Family: s.Settings.Family,
		Input: side.Input, Format: side.Format, ComparedWith: side.ComparedWith, Reading: s.Settings.Reading,
	}
	store, header, err := s.OpenStore(key, dbconn.ToRead)
	if errors.Is(err, engine.ErrDamaged) {
		return &exit.Error{Err: err, DB: key.Path}
	}
	if err != nil {
		return err
	}
	if db, isLocal := store.(*local.DB); isLocal && dbpath.IsDatabase(key.Path) {
		store, _ = local.KeepToHistory(db) // The comparison prints while it reads.
	}
	defer func() { err = exit.Outcome(err, store.Close()) }()

	if header != nil && side.OnTable != nil {
		side.OnTable(header)
	}
	err = store.View(ctx, fn)
	if isDamageOf(ctx, s, key.Path, err) {
		return &exit.Error{Err: err, DB: key.Path}
	}
	return err
}

// isDamageOf reports whether err is about damage in the database or snapshot at path, and not in
// the state that it is compared with. The error names only a file, and two copies can have files of
// the same name, so isDamageOf checks the database to find out.
func isDamageOf(ctx context.Context, s *session.Session, path string, err error) bool {
	damage, ok := errors.AsType[*engine.CorruptError](err)
	if !ok {
		return false
	}
	if dbpath.IsSnapshot(path) && damage.File == filepath.Base(path) {
		_, err := backups.Verify(ctx, path, s.Keys.ForSnapshots(ctx))
		return errors.Is(err, engine.ErrDamaged)
	}

	if !dbpath.IsDatabase(path) {
		return false
	}
	report, _ := repair.Check(ctx, nil, path, false) // If it fails, only the hint suffers.
	return slices.ContainsFunc(report.Faults, func(f repair.Fault) bool { return f.File == damage.File })
}

// viewLastCommit runs fn on the states before and after the last visible transaction (see
// visible.go), if there is one. Before the first transaction, the database was empty.
func viewLastCommit(ctx context.Context, s *session.Session, fn func(from, to engine.Tx) error) error {
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil {
		return err
	}
	newest, err := dbconn.NewestRev(ctx, store)
	if err != nil || newest == 0 {
		return err
	}
	last := LastVisibleRev(ctx, s, 1, newest)
	if last < newest && !hasStateBefore(ctx, store, last) {
		return nil // The history has only hidden transactions.
	}
	return ViewCommits(ctx, s, store, last, last, fn)
}

// hasStateBefore reports whether the history still has the state that a revision has changed.
func hasStateBefore(ctx context.Context, store dbconn.Reader, rev engine.Rev) bool {
	if rev == 0 {
		return false
	}
	err := store.ViewAt(ctx, rev-1, func(engine.Tx) error { return nil })
	return !errors.Is(err, engine.ErrHistoryGone)
}

// ViewCommits runs fn on the states before the revision first and after the revision last.
func ViewCommits(ctx context.Context, s *session.Session, store dbconn.Reader, first, last engine.Rev, fn func(from, to engine.Tx) error) error {
	past.WarnOfLoss(ctx, s, store, first-1, last)
	return store.ViewAt(ctx, last, func(to engine.Tx) error {
		return store.ViewAt(ctx, first-1, func(from engine.Tx) error { return fn(from, to) })
	})
}

// EachQueuedDiff is EachDiff for the open transaction: it compares the newest state with the writes
// that a commit would make. It ignores r.Limit. It reads nothing from the transaction but these
// writes, so it cannot make the commit fail with a conflict.
func EachQueuedDiff(ctx context.Context, s *session.Session, r engine.Range, f func(family string, d history.Difference) error) error {
	from, to := r.Bounds()
	keys := slices.DeleteFunc(s.DB.Tx().Keys(), func(k dbconn.QueuedKey) bool {
		inFamily := k.Family == s.Settings.Family || (s.Settings.Family == "" && !engine.IsReserved(k.Family))
		inBounds := k.Key >= from && (to == "" || k.Key < to)
		isSelected := inFamily && inBounds && (r.Match == nil || r.Match([]byte(k.Key)))
		return !isSelected
	})
	if r.Reverse {
		slices.Reverse(keys)
	}
	return dbconn.CompareKeys(ctx, s.DB.Reader(), s.DB.Tx().WithContext(ctx), keys, f)
}
