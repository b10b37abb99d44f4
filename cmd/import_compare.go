package cmd

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/report"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
	"kvsh/format"
	"kvsh/format/files"
)

// A comparedImport is an import with --delete or --diff. It sorts the input, joins it with the keys of the database, and
// commits only the differences. It needs nothing but a scan from the store, so it also works on a server.
type comparedImport struct {
	s           *session.Session
	o           *importOptions
	on          engine.OnConflict
	endProgress func()

	sorter      *table.Sorter
	isConfirmed bool // the user has agreed to delete most of the keys
}

const (
	// compareMemory is what the sorter may use, in bytes. A large commit sorts its writes again, and needs the rest of importMemory.
	compareMemory = 48 << 20

	// maxPlanBytes is how many bytes of changes are kept in memory. More are found again by another join when they are needed.
	maxPlanBytes = 16 << 20
)

// run imports the items, which records has read.
func (m *comparedImport) run(ctx context.Context, records *files.Importer, items iter.Seq2[engine.Write, error]) (
	result engine.LoadResult, w session.WriteResult, err error,
) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	store, err := m.open()
	if err != nil {
		return result, w, err
	}
	m.sorter = table.NewSorter(vfs.OS, m.sortDirectory(), compareMemory)
	m.sorter.Nameless = true
	defer m.sorter.Close()
	count, err := m.sort(ctx, items)
	if err == nil && m.o.delete {
		err = checkComplete(records, count)
	}
	if err != nil {
		return result, w, err
	}
	if m.s.Tx != nil {
		return m.apply(ctx, m.s.Tx.WithContext(ctx), nil)
	}

	// A large commit first requires that nobody else has committed since the join. On a busy database that may never be true,
	// so the second attempt settles for snapshot isolation: it can overwrite or miss writes that are made while it runs.
	var commitLarge largeCommit
	loader, isLoader := store.(history.Loader)
	if isLoader {
		commitLarge = loader.LoadIf
	}
	attempt := func(tx engine.Tx) (err error) {
		result, w, err = m.apply(ctx, tx, commitLarge)
		return err
	}
	err = store.View(ctx, attempt)
	if isLoader && errors.Is(err, engine.ErrConflict) {
		commitLarge = func(ctx context.Context, writes iter.Seq2[engine.Write, error], _ engine.Rev) (engine.LoadResult, error) {
			return store.Load(ctx, writes, engine.Replace)
		}
		err = store.View(ctx, attempt)
	}
	return result, w, err
}

func (m *comparedImport) open() (session.Store, error) {
	if m.s.Settings.DryRun {
		return m.s.OpenOrEmpty()
	}
	return m.s.Open(session.ToWrite)
}

// sortDirectory prefers the disk of the database, because the directory for temporary files may be small or in memory.
func (m *comparedImport) sortDirectory() string {
	if !m.s.Settings.DryRun && dbpath.CheckHasFiles(m.s.Path()) == nil && dbpath.IsDatabase(m.s.Path()) {
		return m.s.Path()
	}
	return os.TempDir()
}

// sort passes the items to the sorter, and returns how many of them set a key.
func (m *comparedImport) sort(ctx context.Context, items iter.Seq2[engine.Write, error]) (count int64, err error) {
	var key []byte
	for item, err := range items {
		if err == nil && count%table.CheckEvery == 0 {
			err = ctx.Err()
		}
		if err == nil {
			err = item.Check()
		}
		if err != nil {
			return 0, err
		}
		if m.o.delete && item.Family != m.o.family {
			return 0, exit.Usagef("--delete works on one column family, but the input has records of %s", quote.Word(item.Family)).
				WithHint("--cf NAME imports all records into that column family")
		}
		if !item.Delete {
			count++
		}
		expires := int64(0)
		if !item.Expires.IsZero() {
			expires = max(item.Expires.UnixMilli(), 1)
		}
		key = table.AppendKey(key[:0], item.Family, item.Key)
		if err := m.sorter.Add(key, item.Value, expires, item.Delete); err != nil {
			return 0, err
		}
	}
	return count, nil
}

// checkComplete returns an error unless a key that is missing from the records is certain to be missing from the input.
func checkComplete(records *files.Importer, count int64) error {
	if count == 0 {
		return &exit.Error{Code: exit.BadInput, Msg: "the input has no records, so --delete would delete every key"}
	}
	if records.IsCutOff {
		return &exit.Error{Code: exit.BadInput, Msg: "--delete needs the whole input, but its last row is incomplete"}
	}
	if records.SkipsRows() {
		line, _ := records.Reading()
		return &exit.Error{
			Code: exit.BadInput, Msg: "--delete needs every row of the input, but it was " + line,
			Hint: notice.Hint("remove those rows from the input; if they are above the header, give its line number with --header"),
		}
	}
	return nil
}

// A largeCommit commits any number of writes that were computed from the state at a revision.
type largeCommit func(ctx context.Context, writes iter.Seq2[engine.Write, error], read engine.Rev) (engine.LoadResult, error)

// apply compares the input with the state that tx reads, commits the changes and prints them. If commitLarge is nil, the
// changes have to fit in memory.
func (m *comparedImport) apply(ctx context.Context, tx engine.Tx, commitLarge largeCommit) (
	result engine.LoadResult, w session.WriteResult, err error,
) {
	plan, err := m.plan(ctx, tx, commitLarge != nil)
	switch {
	case err != nil:
	case m.s.Settings.DryRun && m.s.Tx == nil:
		w.Dry = true
	case plan.isLarge:
		var loaded engine.LoadResult
		loaded, err = commitLarge(ctx, plan.writes(), tx.Rev())
		w.Rev = loaded.Rev
	default:
		planned := tx.Rev()
		// The join has run the guard for secrets, which would otherwise read each key again.
		w, err = m.s.Update(session.Unguarded(ctx), func(current engine.Tx) (err error) {
			if current.Rev() != planned { // others have committed meanwhile
				if plan, err = m.plan(ctx, current, false); err != nil {
					return err
				}
				planned = current.Rev()
			}
			for write := range plan.writes() {
				if err := write.Apply(current.In(write.Family)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err != nil {
		return result, w, err
	}
	m.endProgress()
	if m.o.diff {
		err = m.print(plan, w.Rev)
	}
	return plan.result, w, err
}

// A changeFunc receives the change of one key.
type changeFunc = func(family string, d history.Difference) error

// An importPlan holds the changes of an import.
type importPlan struct {
	result  engine.LoadResult
	isLarge bool // the changes are not in memory, so each has to read the database
	each    func(changeFunc) error
}

// plan compares the input with the state that tx reads. If most keys would be deleted, it asks the user.
func (m *comparedImport) plan(ctx context.Context, tx engine.Tx, mayBeLarge bool) (*importPlan, error) {
	type familyChange struct {
		family string
		history.Difference
	}
	var changes []familyChange
	p, size := &importPlan{}, 0
	var err error
	p.result, err = m.join(ctx, tx, func(family string, d history.Difference) error {
		const overhead = 300 // of a change in memory
		size += overhead + len(d.Key) + sizeOf(d.Old) + sizeOf(d.New)
		p.isLarge = mayBeLarge && size > maxPlanBytes
		if p.isLarge {
			changes = nil
			return nil
		}
		key := strings.Clone(d.Key)
		changes = append(changes, familyChange{family, history.Difference{Key: key, Old: cloneEntry(key, d.Old), New: cloneEntry(key, d.New)}})
		return nil
	})
	if err != nil {
		return nil, err
	}
	p.each = func(f changeFunc) error {
		if p.isLarge {
			_, err := m.join(ctx, tx, f)
			return err
		}
		for _, c := range changes {
			if err := f(c.family, c.Difference); err != nil {
				return err
			}
		}
		return nil
	}
	return p, m.confirmDeletes(&p.result)
}

func sizeOf(e *engine.Entry) int {
	if e == nil {
		return 0
	}
	return len(e.Value)
}

func cloneEntry(key string, e *engine.Entry) *engine.Entry {
	if e == nil {
		return nil
	}
	clone := *e
	clone.Key, clone.Value = key, append([]byte{}, e.Value...)
	return &clone
}

// confirmDeletes asks before --delete removes more than half of the keys, because a CSV file that was cut off looks valid.
func (m *comparedImport) confirmDeletes(r *engine.LoadResult) error {
	remaining := r.Changed + r.Same + r.Kept
	if !m.o.delete || m.isConfirmed || r.Deleted <= remaining {
		return nil
	}
	m.endProgress()
	m.isConfirmed = true
	return m.s.Confirm(fmt.Sprintf("delete %s of %s, which the input lacks", format.HumanCount(r.Deleted), format.HumanPlural(r.Deleted+remaining, "key")))
}

// writes yields the changes as writes. It can only yield an error if the plan is large.
func (p *importPlan) writes() iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		err := p.each(func(family string, d history.Difference) error {
			w := engine.Write{Family: family, Key: d.Key, Delete: d.New == nil}
			if d.New != nil {
				w.Value, w.Expires = d.New.Value, d.New.Expires
			}
			if !yield(w, nil) {
				return query.ErrEnough
			}
			return nil
		})
		if err != nil && !errors.Is(err, query.ErrEnough) {
			yield(engine.Write{}, err)
		}
	}
}

// print writes the changes, which revision rev has committed. Cron mails them, so even a pipe gets the view for people.
func (m *comparedImport) print(p *importPlan, rev engine.Rev) error {
	write, end := report.DiffRowsWith(m.s, m.s.Options().WithDefault(format.Pretty))
	err := p.each(func(family string, d history.Difference) error {
		if d.New != nil {
			d.New.Rev = rev
		}
		return write(family, d)
	})
	return errors.Join(err, end(), m.s.FlushOutput())
}

// join calls f with each change that the input makes to the state that tx reads. A change is only valid during the call.
func (m *comparedImport) join(ctx context.Context, tx engine.Tx, f changeFunc) (engine.LoadResult, error) {
	input, err := m.sorter.Finish()
	if err != nil {
		return engine.LoadResult{}, err
	}
	defer input.Close()
	j := importJoin{comparedImport: m, tx: tx, input: input, yield: f, check: engine.ReplaceCheckOf(ctx)}
	j.advance()
	for j.hasInput {
		if err := j.joinFamily(ctx, string(j.inputFamily)); err != nil {
			return j.result, err
		}
	}
	return j.result, input.Err()
}

// An importJoin is one merge join of the sorted input with the keys of a database.
type importJoin struct {
	*comparedImport
	tx     engine.Tx
	yield  changeFunc
	check  engine.ReplaceCheck
	result engine.LoadResult

	input                 table.Source
	hasInput              bool
	inputFamily, inputKey []byte
	old, next             engine.Entry // of the key that is being compared
}

func (j *importJoin) advance() {
	j.hasInput = j.input.Next()
	if j.hasInput {
		j.inputFamily, j.inputKey = table.SplitKey(j.input.Cur().Key)
	}
}

func (j *importJoin) joinFamily(ctx context.Context, family string) error {
	hasInput := func() bool { return j.hasInput && string(j.inputFamily) == family }
	absent := engine.Entry{Deleted: true}
	r := engine.Range{From: string(j.inputKey), Borrow: true}
	if j.o.delete {
		r = engine.Range{Prefix: j.o.addPrefix, Borrow: true}
	}
	for stored, err := range j.tx.In(family).Scan(r) {
		for err == nil && hasInput() && string(j.inputKey) < stored.Key {
			err = j.takeInput(family, absent)
		}
		switch {
		case err != nil:
		case hasInput() && string(j.inputKey) == stored.Key:
			err = j.takeInput(family, stored)
		case !j.hasInput && (j.input.Err() != nil || !j.o.delete):
			return j.input.Err() // input that cannot be read is not missing
		case j.o.delete:
			j.result.Deleted++
			j.old = stored
			err = j.yield(family, history.Difference{Key: stored.Key, Old: &j.old})
		case !hasInput():
			return nil
		}
		if err != nil {
			return err
		}
	}
	for hasInput() {
		if err := errors.Join(ctx.Err(), j.takeInput(family, absent)); err != nil {
			return err
		}
	}
	return nil
}

// takeInput compares the current record of the input with the stored entry of its key, and moves on to the next record.
func (j *importJoin) takeInput(family string, stored engine.Entry) error {
	defer j.advance()
	v := j.input.Cur()
	j.old, j.next = stored, engine.Entry{Value: v.Value, Size: len(v.Value), Deleted: v.Deleted}
	if v.Expires != 0 {
		j.next.Expires = time.UnixMilli(v.Expires)
	}
	now := j.tx.Now()
	isChange, err := j.result.Count(j.on, now, &j.old, &j.next)
	if isChange {
		err = j.check.Run(now, &j.old, &j.next)
	}
	if err != nil {
		return fmt.Errorf("key %q: %w", j.inputKey, err)
	}
	if !isChange {
		return nil
	}
	d := history.Difference{Key: string(j.inputKey)}
	if j.old.Live(now) {
		d.Old = &j.old
	}
	if j.next.Live(now) {
		d.New = &j.next
	}
	return j.yield(family, d)
}
