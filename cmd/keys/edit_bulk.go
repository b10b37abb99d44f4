package keys

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/show/changes"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/format"
)

// A bulkEdit applies --set, --unset and --remove to a selection, in the three steps that bulk.go
// describes.
type bulkEdit struct {
	bulkPlan
	s       *session.Session
	changes fieldChanges
	spared  int64 // the number of records that the latest scan has spared
}

// editSelected asks for confirmation, changes the selected records, and says how many have
// changed. A dry run prints the changes instead.
func editSelected(ctx context.Context, s *session.Session, sel *query.Selector, changes fieldChanges) error {
	if err := s.DB.CheckWritable(); err != nil {
		return err
	}
	keyRange, err := sel.Resolve(ctx)
	if err != nil {
		return err
	}
	keyRange.Borrow = true
	e := &bulkEdit{sel: sel, keyRange: keyRange, s: s, changes: changes}

	isDry := s.Settings.DryRun && !s.DB.InTx()
	var preview *session.Preview
	if !isDry {
		preview = s.NewPreview()
	}
	if err := e.plan(ctx, preview); err != nil {
		return err
	}
	if err := e.confirm(ctx, s, preview, "edit "+sel.Describe(e.count, s.Settings.Family)); err != nil {
		return err
	}

	switch {
	case e.count == 0:
		// As with SQL's UPDATE, that is a success, because a job often has nothing to do.
		return reportChanged(s, 0)
	case isDry:
		return e.showDryRun(ctx)
	}

	result, w, err := e.execute(ctx)
	if err != nil {
		return exit.WithHintToSplit(err, "edit the keys in parts, with --from and --to")
	}

	noteSpared(s, e.spared, "edited")
	if err := reportChanged(s, result.Changed); err != nil || result.Changed == 0 {
		return err
	}
	return s.Acknowledge(w)
}

// reportChanged says how many keys have changed. As in import, that is a result only for a program
// that asks for records, so -q keeps a cron job silent.
func reportChanged(s *session.Session, n int64) error {
	if s.WritesRecords() {
		return s.Number("changed", n)
	}
	s.Note(format.Plural(n, "key") + " changed")
	return nil
}

// plan counts the selected keys, and adds their changes to the preview, which may be nil.
func (e *bulkEdit) plan(ctx context.Context, preview *session.Preview) error {
	s := e.s
	return s.DB.View(ctx, func(tx engine.Tx) (err error) {
		selected := e.sel.StrictFilter(ctx, tx)
		e.count, err = e.countSelected(ctx, selected)
		if err != nil || e.count == 0 {
			return err
		}

		// Strict mode must raise its doubts before the write begins.
		if preview != nil || s.Settings.Strict {
			err := e.eachChange(ctx, tx, func(old *engine.Entry, changed []byte) error {
				if preview != nil {
					preview.Add(s.Settings.Family, difference(old, changed))
				}
				return e.changes.checkLosses(s, old)
			})
			if err != nil {
				return err
			}
		}
		if s.Settings.DryRun {
			return nil
		}
		return e.pinIfAsking(s, selected)
	})
}

func (e *bulkEdit) countSelected(ctx context.Context, selected engine.Tx) (int64, error) {
	if e.sel.Where == nil {
		return selected.Count(e.keyRange)
	}
	return query.CountFiltered(ctx, e.s, selected, e.keyRange)
}

func (e *bulkEdit) showDryRun(ctx context.Context) error {
	s := e.s
	s.DB.KeepToHistory(ctx)
	write, end := changes.DryRunRows(s)
	hasChanges := false
	err := s.DB.View(ctx, func(tx engine.Tx) error {
		return e.eachChange(ctx, tx, func(old *engine.Entry, changed []byte) error {
			hasChanges = true
			return write(s.Settings.Family, difference(old, changed))
		})
	})
	if err := errors.Join(err, end()); err != nil {
		return err
	}
	if !hasChanges {
		s.Note("no key would change")
	}
	return s.Acknowledge(dbconn.WriteResult{Dry: true})
}

func difference(old *engine.Entry, changed []byte) history.Difference {
	return history.Difference{Key: old.Key, Old: old, New: &engine.Entry{Key: old.Key, Value: changed, Expires: old.Expires}}
}

// execute commits the changes. If another process writes a key of the range meanwhile, UpdateLarge
// computes them again, so that write is not lost.
func (e *bulkEdit) execute(ctx context.Context) (result engine.LoadResult, w dbconn.WriteResult, err error) {
	s, family := e.s, e.s.Settings.Family
	isInRange, err := e.sel.Tester(ctx)
	if err != nil {
		return result, w, err
	}
	isInvolved := func(written, key string) bool { return written == family && isInRange(key) }
	o := dbconn.LargeOptions{Local: local.LargeOptions{Presorted: !e.keyRange.Reverse}}

	p := s.StartProgress("edit")
	defer p.End()
	ctx = p.Context(ctx)
	compute := func(tx engine.Tx) dbconn.Writes { return e.writes(ctx, p.Scanning(tx.In(family)), family) }
	err = s.DB.View(ctx, func(tx engine.Tx) (err error) {
		if err := e.checkStore(s); err != nil {
			return err
		}
		result, w, err = s.DB.UpdateLarge(ctx, tx, compute, isInvolved, o)
		return err
	})
	return result, w, err
}

// writes yields the write of each record that changes, labeled with family.
func (e *bulkEdit) writes(ctx context.Context, tx engine.Tx, family string) dbconn.Writes {
	return func(yield func(engine.Write, error) bool) {
		isWanted := true
		err := e.eachChange(ctx, tx, func(old *engine.Entry, changed []byte) error {
			isWanted = yield(engine.Write{Family: family, Key: old.Key, Value: changed, Expires: old.Expires}, nil)
			if !isWanted {
				return query.ErrEnough
			}
			return nil
		})
		if err != nil && isWanted {
			yield(engine.Write{}, err)
		}
	}
}

// eachChange applies the changes to the selected records on all cores. It calls use, in order, with
// each record that changes and is not spared. use must not keep its arguments.
func (e *bulkEdit) eachChange(ctx context.Context, tx engine.Tx, use func(old *engine.Entry, changed []byte) error) error {
	edit := func(dst []byte, old *engine.Entry) []byte {
		changed, _ := e.changes.apply(old.Value) // After an error, changed is empty.
		return append(dst, changed...)
	}

	e.spared = 0
	job := query.EncodingJob(func() query.Encoder { return edit }, func(old *engine.Entry, changed []byte) (err error) {
		// The workers leave out a record that is large or has an error.
		if len(changed) == 0 {
			changed, err = e.changes.apply(old.Value)
		}
		switch {
		case err == nil && bytes.Equal(changed, old.Value):
			return nil
		case e.spares(old):
			e.spared++
			return nil
		case err != nil:
			return fmt.Errorf("key %s: %w", quote.Word(old.Key), err)
		}
		return use(old, changed)
	})
	return query.Each(ctx, e.s, e.sel.StrictFilter(ctx, tx), e.keyRange, job)
}
