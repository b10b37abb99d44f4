package syncer

import (
	"context"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/setting"
)

// A Change is a write that a sync would make.
type Change struct {
	KeyName
	Incoming bool // to the first store; otherwise to the second
	Delete   bool
	Replaces bool // the key exists in that store
	Conflict bool // the author has not seen what that store has
}

// preview calls report for each write that run would make. Both ends must be in dry-run mode.
func (x *exchange) preview(ctx context.Context, report func(Change) error) error {
	if _, err := x.ends[1].call(ctx, opID, nil); err != nil {
		return err
	}
	now := place{now: time.Now().UnixMilli()}
	c := comparison{scope: x.scope, forgotten: now.now - history.KeepEnds.Milliseconds()}
	if err := x.compareAll(ctx, &c, true); err != nil {
		return err
	}
	for to, wants := range c.wants {
		for len(wants) > 0 {
			sources, err := x.ends[1-to].call(ctx, opRead, requestFor(wants))
			if err != nil {
				return err
			}
			wants = wants[len(sources):]
			sources = x.scope.filterItems(sources)
			if err := previewBatch(ctx, x.ends[to], sources, &now, to == 0, report); err != nil {
				return err
			}
		}
	}
	return nil
}

// previewBatch reports the writes that putting sources would make in target.
func previewBatch(ctx context.Context, target end, sources []item, p *place, incoming bool, report func(Change) error) error {
	keys := make([]item, len(sources))
	for i := range sources {
		keys[i] = item{id: sources[i].id, name: sources[i].name}
	}
	for len(sources) > 0 {
		targets, err := target.call(ctx, opRead, keys)
		if err != nil {
			return err
		}
		for i := range targets {
			from, old := &sources[i], &targets[i]
			change := Change{
				Incoming: incoming,
				Delete:   from.gone || !from.isLive(p.now),
				Replaces: !old.gone && old.isLive(p.now),
				Conflict: p.collide(from, old) != noCollision,
			}
			if !change.Conflict && !p.changesKey(from, old) {
				continue
			}
			change.Family, change.Key = from.split()
			if err := report(change); err != nil {
				return err
			}
		}
		sources, keys = sources[len(targets):], keys[len(targets):]
	}
	return nil
}

// dryRunCall answers the calls of a preview. It computes the notes that a sync would write, and keeps them in memory.
func (s *storeEnd) dryRunCall(ctx context.Context, o op, in []item) ([]item, error) {
	if s.dryRunNotes == nil {
		if err := refuseReplica(ctx, s.Store); err != nil {
			return nil, err
		}
		if err := s.computeNotes(ctx); err != nil {
			return nil, err
		}
	}
	switch {
	case o == opList && len(in) == 2:
		from, _ := slices.BinarySearchFunc(s.dryRunNotes, in[0].id, compareID)
		notes := s.dryRunNotes[from:]
		if in[1].id != "" {
			to, _ := slices.BinarySearchFunc(notes, in[1].id, compareID)
			notes = notes[:to]
		}
		size := 0
		for i := range notes {
			size += len(notes[i].id)
			if i == mostKeys || size > mostSize && i > 0 {
				return append(slices.Clone(notes[:i]), item{id: notes[i].id}), nil
			}
		}
		return slices.Clone(notes), nil
	case o == opRead:
		for i := range in {
			if at, ok := slices.BinarySearchFunc(s.dryRunNotes, in[i].id, compareID); ok {
				in[i].name = s.dryRunNotes[at].name // a long key cannot be found by its id before it has a note
			}
		}
		items, _, err := s.readItems(ctx, in)
		return items, err
	}
	return nil, engine.ErrReadOnly
}

// refuseReplica returns the error that a real sync would get from a replica. A sync writes its notes to both stores, even if
// all keys travel in one direction.
func refuseReplica(ctx context.Context, s Store) error {
	configurable, ok := s.(setting.Store)
	if !ok {
		return nil
	}
	settings, err := configurable.Settings(ctx)
	if slices.Contains(settings, setting.Setting{Name: setting.Replica, Value: "on"}) {
		return engine.ErrReplica
	}
	return err
}

func (s *storeEnd) computeNotes(ctx context.Context) error {
	return s.View(ctx, func(tx engine.Tx) error {
		p, err := s.placeIn(tx)
		if err != nil {
			return err
		}
		s.dryRunNotes = []item{}
		err = p.each(tx, func(x *state) bool {
			if x.stamp != 0 {
				s.dryRunNotes = append(s.dryRunNotes, item{id: strings.Clone(x.id), name: strings.Clone(x.name), note: x.note})
			}
			return true
		})
		slices.SortFunc(s.dryRunNotes, func(a, b item) int { return compareID(a, b.id) })
		s.dryRunNotes = slices.CompactFunc(s.dryRunNotes, func(a, b item) bool { return a.id == b.id }) // each may repeat a long key
		return err
	})
}

func compareID(x item, id string) int { return strings.Compare(x.id, id) }
