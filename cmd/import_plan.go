package cmd

import (
	"context"
	"errors"
	"iter"
	"strings"

	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/history"
)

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
