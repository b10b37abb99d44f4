package erasure

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/traces"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/ospath"
	"kvsh/engine/remote"
	"kvsh/engine/remote/prefetch"
	"kvsh/engine/syncer"
	"kvsh/format"
)

// A Plan is the erasure of some values in the database of a session. Its counts are for the user.
// Erase selects the values again, because others may have written meanwhile.
type Plan struct {
	s       *session.Session
	targets []target // either all of them have the scope allValues, or none has

	keys    int64 // the targets that have a stored value
	values  int64 // their stored values, including the current ones
	current int64 // the current values that stay
	moved   []storedValue
	copies  []oldCopy

	isSpared map[string]bool // the old copies that keep a current value of their own

	mayConcernReplica bool

	// secrets are read while they still exist, in order to find them in the shell's history later.
	secrets erasedSecrets
}

// NewPlan returns the plan to erase the values of some keys in the current column family. With
// keepCurrent, each key keeps its current value. Otherwise the keys are deleted. It returns
// engine.ErrNotFound if no value is stored at all.
func NewPlan(ctx context.Context, s *session.Session, keys []string, keepCurrent bool) (*Plan, error) {
	targets := make([]target, len(keys))
	for i, key := range keys {
		targets[i].QueuedKey = dbconn.QueuedKey{Family: s.Settings.Family, Key: key}
		if keepCurrent {
			targets[i].scope = earlierValues
		}
	}

	p, err := newPlan(ctx, s, targets)
	hasValues := func(c oldCopy) bool { return c.values > 0 }
	if err != nil || p.values > 0 || slices.ContainsFunc(p.copies, hasValues) {
		return p, err
	}

	// The key may be mistyped, so nothing is salvaged for it.
	for _, c := range p.copies {
		s.Alert("the damaged " + c.path + " could not be searched, and may hold values until you remove it")
	}
	return nil, engine.ErrNotFound
}

// newPlan counts the values of the targets, and fails if it can tell that Erase would.
func newPlan(ctx context.Context, s *session.Session, targets []target) (*Plan, error) {
	for {
		p := &Plan{s: s, targets: targets, isSpared: make(map[string]bool)}
		for _, t := range targets {
			p.secrets.keys = append(p.secrets.keys, t.Key)
		}

		count := p.countInDirectory
		if dbpath.IsURL(s.Path()) {
			count = p.countOnServer
		}
		err := count(ctx)
		if err == nil && p.keepsCurrent() {
			err = p.countCurrent(ctx)
		}

		// Another erasure may replace the database at any time.
		mayRetry := !s.DB.InTx() && ctx.Err() == nil
		if !mayRetry || !s.DB.RefreshIfReplaced(err) {
			return p, err
		}
	}
}

func (p *Plan) keepsCurrent() bool { return p.targets[0].scope != allValues }

// isEncryption reports whether the targets are of encryptions. Otherwise they are all of forget.
func (p *Plan) isEncryption() bool { return p.keepsCurrent() && p.targets[0].scope != earlierValues }

// optionsFor returns the options with which to rewrite the database at path.
func optionsFor(s *session.Session, path string) local.Options {
	return local.Options{Wait: s.Settings.EngineWait(), OnNotice: s.NoticesOf(path)}
}

// countInDirectory fills in the counts for a local database.
func (p *Plan) countInDirectory(ctx context.Context) error {
	path := p.s.Path()
	db, err := p.s.Files()
	if err != nil {
		return err
	}
	if dbpath.IsSnapshot(path) {
		return engine.ErrReadOnly
	}
	if !p.s.Settings.DryRun {
		if err := local.FinishForget(ctx, path, optionsFor(p.s, path)); err != nil {
			return err
		}
	}

	remnants, err := p.remnantsOf(ctx, path)
	if err != nil {
		return err
	}
	uncommitted, err := p.countUncommitted(ctx, remnants, nil)
	if err != nil {
		return err
	}
	count := func(value []byte) {
		p.values++
		p.secrets.add(value)
	}
	for _, t := range p.targets {
		before := p.values
		p.values += uncommitted[t.QueuedKey]
		if err := cmp.Or(eachValue(ctx, db, t.QueuedKey, count), eachLosingValue(ctx, db, t.QueuedKey, count)); err != nil {
			return err
		}
		if p.values > before {
			p.keys++
		}
	}
	beginning, _, err := db.Beginning(ctx)
	if err != nil {
		return err
	}
	// After a repair or a restore, even a complete history may lack values that a replica has. That
	// is too unlikely to justify dropping remnants or quarantined tables.
	tables := quarantinedTables(path)
	dropsNothing := len(remnants) == 0 && len(tables) == 0
	p.mayConcernReplica = beginning > 1 || dropsNothing

	sel, err := selectValues(ctx, db, p.targets, engine.Newest)
	if err != nil {
		return err
	}
	if p.values <= int64(len(sel.kept)) {
		keys, values := p.countInTables(ctx, tables, sel, nil)
		p.keys, p.values = max(p.keys, keys), p.values+values
	}
	p.moved = sel.moved
	paths, err := local.OldCopies(path, local.Options{})
	if err != nil {
		return err
	}
	p.copies, err = p.selectInCopies(ctx, paths, sel, true)
	if err != nil {
		return err
	}

	// A killed replacement may have left a whole database at NAME.new, which the rewrite turns into
	// an old copy. Anything else there is unreadable, and the rewrite removes it.
	unfinished, _ := p.selectInCopies(ctx, []string{ospath.ResolveLinks(path) + manifest.FreshSuffix}, sel, false)
	p.copies = append(p.copies, unfinished...)
	return nil
}

// countOnServer fills in the counts for a database on a server.
func (p *Plan) countOnServer(ctx context.Context) error {
	store, server, err := p.openServer()
	if err != nil {
		return err
	}
	for family, keys := range p.keysByFamily() {
		values, err := server.EachValue(ctx, family, keys, p.secrets.add)
		if err != nil {
			return err
		}
		p.values += values
	}

	err = p.eachTarget(ctx, func(tx engine.Tx, k dbconn.QueuedKey) error {
		last, err := history.LastVersion(tx, k.Family, k.Key)
		if last.Rev > 0 {
			p.keys++
		}
		return err
	})
	if err != nil {
		return err
	}
	// The server's log can hold values of a key that it no longer knows.
	p.keys = max(p.keys, 1)

	sel, err := selectValues(ctx, store, p.targets, engine.Newest)
	if err == nil {
		p.moved = sel.moved
	}
	return err
}

func (p *Plan) openServer() (dbconn.Reader, remote.Store, error) {
	store, err := p.s.DB.Open(dbconn.ToRead)
	if err != nil {
		return nil, nil, err
	}
	server, ok := store.(remote.Store)
	if !ok {
		return nil, nil, dbpath.ErrOnServer
	}
	return store, server, nil
}

func (p *Plan) keysByFamily() map[string][]string {
	byFamily := make(map[string][]string)
	for _, t := range p.targets {
		byFamily[t.Family] = append(byFamily[t.Family], t.Key)
	}
	return byFamily
}

// eachTarget calls f with each target, in one transaction that reads the committed state.
func (p *Plan) eachTarget(ctx context.Context, f func(tx engine.Tx, k dbconn.QueuedKey) error) error {
	return p.s.DB.ViewCommitted(ctx, func(tx engine.Tx) error {
		for family, keys := range p.keysByFamily() {
			tx := tx.In(family)
			for _, key := range prefetch.All(tx, keys) {
				if err := f(tx, dbconn.QueuedKey{Family: family, Key: key}); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// countCurrent counts the current values. It refuses a key with an open sync conflict, because the
// user may still want to choose the value that lost, which would be erased.
func (p *Plan) countCurrent(ctx context.Context) error {
	conflicts, err := p.conflicts(ctx)
	if err != nil {
		return err
	}
	if len(conflicts) > 0 {
		return exit.Refusedf("%s has a sync conflict, and the value that lost would be erased", quote.Word(conflicts[0].Key)).
			WithHint("take that value or dismiss it first", traces.ConflictCommand(conflicts[0], "conflicts")...)
	}

	return p.eachTarget(ctx, func(tx engine.Tx, k dbconn.QueuedKey) error {
		e, err := dbconn.EntryOrNil(tx, k.Key)
		if e != nil {
			p.current++
		}
		return err
	})
}

// conflicts returns the open sync conflicts of the targets.
func (p *Plan) conflicts(ctx context.Context) (conflicts []syncer.Conflict, err error) {
	isTarget := make(map[dbconn.QueuedKey]bool)
	for _, t := range p.targets {
		isTarget[t.QueuedKey] = t.scope != movedToSecret
	}
	err = p.s.DB.ViewCommitted(ctx, func(tx engine.Tx) (err error) {
		conflicts, err = syncer.Conflicts(tx)
		return err
	})
	isOfOtherKey := func(c syncer.Conflict) bool { return !isTarget[dbconn.QueuedKey{Family: c.Family, Key: c.Key}] }
	return slices.DeleteFunc(conflicts, isOfOtherKey), err
}

// IsEmpty reports whether the keys have only the current values that they keep.
func (p *Plan) IsEmpty() bool {
	return p.values <= p.current && len(p.moved) == 0 && len(p.copies) == 0
}

// MayConcernReplica reports whether a replica may have values of the keys that have left the
// history of the database. It erases them only after Erase, even if the plan is empty.
func (p *Plan) MayConcernReplica() bool { return p.mayConcernReplica }

// String describes the values to erase, as in "1 key with 3 values".
func (p *Plan) String() string {
	var parts []string
	switch {
	case p.values <= p.current:
	case p.keepsCurrent():
		parts = append(parts, format.HumanPlural(p.values-p.current, "earlier value")+" of "+format.HumanPlural(p.keys, "key"))
	default:
		parts = append(parts, format.HumanPlural(p.keys, "key")+" with "+format.HumanPlural(p.values, "value"))
	}
	return listOf(append(parts, p.describeElsewhere()...))
}

// listOf joins phrases that may contain commas and the word "and".
func listOf(parts []string) string { return strings.Join(parts, ", plus ") }

// oldNames returns the keys from which values were moved, quoted and sorted.
func (p *Plan) oldNames() (names []string) {
	for _, m := range p.moved {
		names = append(names, quote.Word(m.Key))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// describeElsewhere describes the values under old names and in old copies.
func (p *Plan) describeElsewhere() (parts []string) {
	if len(p.moved) > 0 {
		names := p.oldNames()
		under := " under the old name "
		if len(names) > 1 {
			under = " under the old names "
		}
		parts = append(parts, format.HumanPlural(int64(len(p.moved)), "value")+under+session.JoinFirst(names, int64(len(names))))
	}
	for _, c := range p.copies {
		parts = append(parts, c.String())
	}
	return parts
}
