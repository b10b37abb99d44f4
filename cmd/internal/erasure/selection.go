package erasure

import (
	"context"
	"iter"
	"strings"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/show/changes"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// A target is a key, and says which of its values to erase.
type target struct {
	dbconn.QueuedKey
	scope scope

	// For beforeSecret and movedToSecret, secretRev and secretStamp identify the commit that has
	// encrypted the plain text, which has the sum plainSum.
	secretRev   engine.Rev
	secretStamp engine.Stamp
	plainSum    changes.ValueSum
}

// A scope selects values of a key. Each also selects these values under the names from which they
// were moved to the key.
type scope int

const (
	allValues     scope = iota
	earlierValues       // all but the current value
	beforeSecret        // the values before a secret
	plainValues         // beforeSecret in a dry run, where that secret is not written

	// movedToSecret selects no value of the key itself. One transaction has renamed the key and
	// encrypted it, so the plain text is stored only under the old name.
	movedToSecret
)

// A selection is what to erase in one database.
type selection struct {
	own   []engine.Span // of the targets
	moved []storedValue // of their old names

	// erased has the values in own, and source is the local.DB.Source of a directory.
	erased []storedValue
	source string

	// kept has the current value of each target that keeps one.
	kept map[dbconn.QueuedKey]changes.ValueSum
}

// A storedValue is a version that holds a value, and its column family.
type storedValue struct {
	family string
	changes.Version
}

// spans returns the whole selection in the form that a store erases.
func (sel *selection) spans() []engine.Span {
	return append(sel.movedSpans(), sel.own...)
}

func (sel *selection) movedSpans() (spans []engine.Span) {
	for _, m := range sel.moved {
		spans = append(spans, engine.Span{Family: m.family, Key: m.Key, First: m.Rev, Last: m.Rev})
	}
	return spans
}

// selectValues returns what to erase in the database itself. Values that are written after the
// revision upTo stay.
func selectValues(ctx context.Context, store dbconn.Reader, targets []target, upTo engine.Rev) (*selection, error) {
	var now time.Time
	err := store.View(ctx, func(tx engine.Tx) error {
		now, upTo = tx.Now(), min(upTo, tx.Rev())
		return nil
	})
	if err != nil {
		return nil, err
	}

	sel := &selection{kept: make(map[dbconn.QueuedKey]changes.ValueSum)}
	if db, ok := store.(*local.DB); ok {
		sel.source = db.Source()
	}
	var erased []storedValue
	for _, t := range targets {
		versions, err := versionsOf(ctx, store, t.QueuedKey, upTo)
		if err != nil {
			return nil, err
		}
		keepsCurrent := t.scope != allValues && t.scope != plainValues
		if keepsCurrent && len(versions) > 0 && versions[0].Live(now) {
			sel.kept[t.QueuedKey] = versions[0].sum
		}

		span, ok := t.span(versions, upTo, now)
		switch {
		case !ok:
		case t.scope == movedToSecret:
			erased = append(erased, storedValue{t.Family, changes.Version{Key: t.Key, Rev: t.secretRev, Sum: t.plainSum}})
		default:
			sel.own = append(sel.own, span)
			erased = append(erased, valuesIn(span, versions)...)
		}
	}
	sel.erased = erased
	return sel, sel.addMoved(ctx, store, erased)
}

// span returns the span that the scope of t selects among the versions of its key up to upTo. There
// is none if they lack the secret of t, as after a restore.
func (t *target) span(versions []version, upTo engine.Rev, now time.Time) (span engine.Span, ok bool) {
	span = engine.Span{Family: t.Family, Key: t.Key, Last: upTo}
	switch t.scope {
	case allValues, plainValues:
		return span, true
	case earlierValues:
		if len(versions) > 0 && versions[0].Live(now) {
			span.Keep = versions[0].Rev
		}
		return span, true
	}

	// The span ends just before the write that has replaced the secret, if there is one.
	for _, v := range versions {
		if v.Rev == t.secretRev && v.Stamp == t.secretStamp {
			span.Keep, span.IsEncrypted = v.Rev, true
			return span, true
		}
		span.Last = v.Rev - 1
	}
	return span, false
}

// addMoved adds the versions from which renames have made the erased ones, unless sel has them.
func (sel *selection) addMoved(ctx context.Context, store dbconn.Reader, erased []storedValue) error {
	byFamily := make(map[string][]changes.Version)
	isSelected := make(map[storedValue]bool)
	for _, e := range erased {
		byFamily[e.family] = append(byFamily[e.family], e.Version)
		isSelected[e] = true
	}

	for family, versions := range byFamily {
		var moved []changes.Version
		err := store.View(ctx, func(tx engine.Tx) (err error) {
			if past, ok := tx.(history.Tx); ok {
				search := changes.RenameSearch{Store: store, Past: past, Family: family}
				moved, err = search.Moved(ctx, versions)
			}
			return err
		})
		if err != nil {
			return err
		}
		for _, v := range moved {
			if m := (storedValue{family, v}); !isSelected[m] {
				sel.moved = append(sel.moved, m)
			}
		}
	}
	return nil
}

// A version is an entry whose value has been replaced by its sum.
type version struct {
	engine.Entry
	sum changes.ValueSum
}

// versionsOf returns the stored versions of a key up to a revision, newest first.
func versionsOf(ctx context.Context, store dbconn.Reader, k dbconn.QueuedKey, upTo engine.Rev) (versions []version, _ error) {
	for e, err := range storedVersions(ctx, store, k) {
		if err != nil {
			return nil, err
		}
		if e.Rev <= upTo {
			sum := changes.SumOf(e.Value)
			e.Value = nil
			versions = append(versions, version{e, sum})
		}
	}
	return versions, nil
}

// storedVersions is like Reader.Versions, but includes the versions that a local database has yet
// to drop although they are older than its history.
func storedVersions(ctx context.Context, store dbconn.Reader, k dbconn.QueuedKey) iter.Seq2[engine.Entry, error] {
	if db, ok := store.(*local.DB); ok {
		return db.StoredVersions(ctx, k.Family, k.Key)
	}
	return store.Versions(ctx, k.Family, k.Key)
}

// valuesIn returns the values among the versions of a key that a span erases.
func valuesIn(span engine.Span, versions []version) (values []storedValue) {
	for _, v := range versions {
		if !v.Deleted && v.Rev <= span.Last && v.Rev != span.Keep {
			values = append(values, storedValue{span.Family, changes.Version{Key: span.Key, Rev: v.Rev, Sum: v.sum}})
		}
	}
	return values
}

// eachLosingValue calls f with the values of a key that have lost a sync conflict, and that the
// files of db still hold, even if the conflict has been resolved since.
func eachLosingValue(ctx context.Context, db *local.DB, k dbconn.QueuedKey, f func(value []byte)) error {
	// history.Latest lists the keys that hold these values by their internal keys: the family, NUL
	// and the key.
	var names []string
	prefix := history.ConflictFamily + "\x00" + history.ConflictValuePrefix + history.ConflictHash(k.Family, k.Key)
	err := db.View(ctx, func(tx engine.Tx) error {
		for e, err := range history.Latest(tx, prefix, prefix+"\xff", true) {
			if err != nil {
				return err
			}
			_, name, _ := strings.Cut(e.Key, "\x00")
			names = append(names, strings.Clone(name))
		}
		return nil
	})
	if err != nil {
		return err
	}

	for _, name := range names {
		if err := eachValue(ctx, db, dbconn.QueuedKey{Family: history.ConflictFamily, Key: name}, f); err != nil {
			return err
		}
	}
	return nil
}

// eachValue calls f with the stored values of a key.
func eachValue(ctx context.Context, store dbconn.Reader, k dbconn.QueuedKey, f func(value []byte)) error {
	for v, err := range storedVersions(ctx, store, k) {
		if err != nil {
			return err
		}
		if !v.Deleted {
			f(v.Value)
		}
	}
	return nil
}
