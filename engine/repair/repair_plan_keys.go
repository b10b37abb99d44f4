package repair

import (
	"bytes"
	"maps"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// A plan tells the user what becomes of each key that a Loss affects. A key can have several
// versions, one for each write. If its newest version is lost, it falls back to the newest one that
// remains:
//
//	remaining version  LostKey.Left
//	a live value       LeftValue
//	a delete           LeftDeleted
//	an expired value   LeftDeleted
//	none               LeftAbsent
//
// If the damage to a table also hides the names of the lost keys, the plan lists the keys in the
// damaged range that may be out of date. A key with no remaining version cannot be named then, and
// Plan.Complete is false.

// The values of LostKey.Left say what a key falls back to if its newest version is lost.
const (
	LeftValue   = "value"   // an older value
	LeftDeleted = "deleted" // no value: an older version deleted the key or has expired
	LeftAbsent  = "absent"  // no value: no version is left
)

// A LostKey is a key whose newest version is lost, or may be lost.
type LostKey struct {
	Family string
	Key    string
	Left   string     // LeftValue, LeftDeleted or LeftAbsent
	Value  []byte     // the older value, for LeftValue
	Rev    engine.Rev // the revision that wrote the older version; 0 for LeftAbsent

	// Unproven means that the outcome depends on an unproven snapshot, see Loss.Unproven.
	Unproven bool

	// MayBeIntact means that the key is listed only because it is in a damaged range of keys, so it
	// may have lost nothing.
	MayBeIntact bool
}

// maxLostKeys limits how many keys a plan names.
const maxLostKeys = 10_000

// A lostKeyFinder finds the keys that losses affect, and the version that each falls back to.
type lostKeyFinder struct {
	*gatherer
	repaired *view.Base         // all versions of the repaired database
	survived *view.Base         // only the readable versions of the damaged database's tables
	keys     map[string]LostKey // by internal key (column family and key)
}

// newLostKeyFinder returns a finder. The caller must call releaseViews.
func (g *gatherer) newLostKeyFinder() *lostKeyFinder {
	return &lostKeyFinder{
		gatherer: g,
		repaired: g.tables.viewAll(),
		survived: g.tables.viewOf(g.tables.intact, g.salvagedTables),
		keys:     make(map[string]LostKey),
	}
}

func (f *lostKeyFinder) releaseViews() {
	f.survived.Release()
	f.repaired.Release()
}

// sorted returns the keys that were found, sorted by family and key.
func (f *lostKeyFinder) sorted() (keys []LostKey) {
	for _, internalKey := range slices.Sorted(maps.Keys(f.keys)) {
		keys = append(keys, f.keys[internalKey])
	}
	return keys
}

// addKeysOf adds the keys that a loss affects. If a table has lost versions whose keys are
// unreadable, any key in the damaged range may be out of date.
func (f *lostKeyFinder) addKeysOf(l *Loss) error {
	if err := f.addReadableKeys(l); err != nil {
		return err
	}
	if l.isInTable() && !l.hasAllKeys {
		return f.addKeysInRange(l)
	}
	return nil
}

// addReadableKeys adds the keys that a loss names, unless the repaired database has a version that
// is at least as new as the lost version.
func (f *lostKeyFinder) addReadableKeys(l *Loss) error {
	for i := range l.versions {
		lost := &l.versions[i]
		isRevUnknown := lost.Rev == 0
		newest, exists, err := f.repaired.Get(lost.Key, table.Newest)
		switch {
		case err != nil:
			return err
		case !exists:
			f.add(l, lost.Key, nil, byName)
		case isRevUnknown || newest.Rev < lost.Rev:
			f.add(l, lost.Key, &newest, byName)
		}
	}
	return nil
}

// addKeysInRange adds the keys in the damaged range of a table, except the keys that are certainly
// up to date.
func (f *lostKeyFinder) addKeysInRange(l *Loss) error {
	var previousKey []byte
	return scan(f.ctx, f.repaired, l.query(), func(v *table.Version) error {
		// The scan yields the versions of each key from newest to oldest.
		isOlderVersion := previousKey != nil && bytes.Equal(previousKey, v.Key)
		if isOlderVersion {
			return nil
		}
		previousKey = append(previousKey[:0], v.Key...)

		isUpToDate, err := f.isUpToDate(v, l)
		if !isUpToDate {
			f.add(l, v.Key, v, byRange)
		}
		return err
	})
}

// isUpToDate reports whether the table loss l has certainly not changed the current value of a key.
// newest is the newest version of that key in the repaired database.
func (f *lostKeyFinder) isUpToDate(newest *table.Version, l *Loss) (bool, error) {
	switch {
	case f.db.lostManifest:
		// The revisions of a table may be guessed.
		return false, nil
	case newest.Rev >= l.Last:
		return true, nil
	case l.mayHaveLostNewer(newest):
		return false, nil
	}

	// The table has lost no newer version of this key. But a version from a snapshot, or from a
	// record before the retained history, may have been deleted since. So the version is trusted
	// only if it has survived in the database's own tables.
	survivor, hasSurvivor, err := f.survived.Get(newest.Key, table.Newest)
	return hasSurvivor && survivor.Rev == newest.Rev, err
}

// mayHaveLostNewer reports whether a table may have lost a newer version of the key of v.
func (l *Loss) mayHaveLostNewer(v *table.Version) bool {
	hasKey := func(part keyRange) bool { return part.has(v.Key) }
	isInPart := l.parts == nil || slices.ContainsFunc(l.parts, hasKey)
	return isInPart && v.Rev < l.maxRev
}

// A keyEvidence says why a key counts as affected by a loss.
type keyEvidence int

const (
	byName  keyEvidence = iota // the lost data names the key
	byRange                    // the key is in the range of the lost data
)

// add adds a key that l affects. fallback is its newest remaining version, or nil. If there are too
// many keys, add flags the plan as incomplete instead.
func (f *lostKeyFinder) add(l *Loss, internalKey []byte, fallback *table.Version, evidence keyEvidence) {
	wasWrittenAfterLoss := fallback != nil && fallback.Rev > l.Last
	if wasWrittenAfterLoss {
		return
	}
	if len(f.keys) >= maxLostKeys {
		f.plan.Complete = false
		return
	}

	family, name := table.SplitKey(internalKey)
	key := LostKey{Family: string(family), Key: string(name)}
	earlier, isListed := f.keys[string(internalKey)]
	key.Unproven = l.Unproven || earlier.Unproven
	key.MayBeIntact = evidence == byRange && (!isListed || earlier.MayBeIntact)
	switch {
	case fallback == nil:
		key.Left = LeftAbsent
	case fallback.Live(f.now):
		key.Left = LeftValue
		key.Rev = fallback.Rev
		key.Value = bytes.Clone(fallback.Value)
	default:
		key.Left = LeftDeleted
		key.Rev = fallback.Rev
	}
	f.keys[string(internalKey)] = key
}
