package table

import (
	"bytes"
	"fmt"

	"kvsh/engine"
)

// A tableVerifier checks the rules of a table that no checksum covers: the order of the versions,
// their keys, the bounds of the blocks, and the properties. It is an iterator, because Prefetch
// hands out each version as soon as it is checked:
//
//	for _, part := range parts {
//		v.startPart(part)
//		for v.next() {
//			if !v.hasFault {
//				use(v.loadVersion())
//			}
//		}
//	}
//	v.checkProperties()
type tableVerifier struct {
	table    *Table
	report   func(error, *Part)
	hasFault bool // report has been called

	// part is the current Part (normally one block, see walk.go), or nil if nothing is left to
	// check in it. index is the position of its next version.
	part  *Part
	index int

	// current is the version that next has checked, as it is stored. Its value has not been loaded,
	// and is at valueFrom to valueTo in the values of the part.
	current            Version
	valueFrom, valueTo uint64

	// The next version must sort after the previous one. There is no previous version at the start
	// of the table, or after unreadable keys.
	hasPrevious bool
	previousKey []byte
	previousRev engine.Rev

	// familyPrefix begins the internal keys of the last valid column family. It saves checking the
	// name of the family for every key.
	familyPrefix []byte

	// counted has the properties of the versions so far, with their revisions as stored.
	counted Info
}

func newTableVerifier(t *Table, report func(error, *Part)) *tableVerifier {
	return &tableVerifier{table: t, report: report, familyPrefix: AppendKey(nil, "", "")}
}

// startPart goes to the next part, and reports any damage to its values or its keys.
func (v *tableVerifier) startPart(p *Part) {
	v.part, v.index = p, 0
	if p.valueErr != nil {
		v.reportFault(p.valueErr)
	}
	if p.KeysErr != nil {
		v.reportFault(p.KeysErr)
		v.part = nil
		v.hasPrevious = false
	}
}

// next advances to the next version of the part and checks it. It returns false at the end of the
// part, or after it has reported a faulty version. The rest of that part is then skipped.
func (v *tableVerifier) next() bool {
	if v.part == nil {
		return false
	}
	if v.index >= v.part.Keys.N {
		v.checkUpperBound()
		v.leavePart()
		return false
	}

	current := &v.current
	v.valueFrom, v.valueTo = v.part.Keys.load(v.index, Assigned{}, current)
	keyOrder := v.compareWithPrevious(current.Key)
	isNewFamily := !bytes.HasPrefix(current.Key, v.familyPrefix)
	if reason := v.faultIn(current, keyOrder, isNewFamily); reason != "" {
		v.reportCorrupt(v.part.offset, reason)
		v.leavePart()
		return false
	}

	// Count the version. These lines are not a function, because a call for each version would be
	// slower.
	if v.counted.Entries == 0 {
		v.counted.First = current.Key
	}
	v.counted.Last = current.Key
	isNewKey := keyOrder > 0
	v.counted.count(current, isNewKey)

	if isNewFamily {
		family, _ := SplitKey(current.Key)
		v.familyPrefix = AppendKey(v.familyPrefix[:0], family, nil)
	}
	v.previousKey, v.previousRev = current.Key, current.Rev
	v.hasPrevious = true
	v.index++
	return true
}

// loadVersion returns the current version as a reader sees it. The values must be intact.
func (v *tableVerifier) loadVersion() *Version {
	current := &v.current
	if !current.Deleted {
		current.Value = v.part.values[v.valueFrom:v.valueTo:v.valueTo]
	}
	v.table.as.apply(current)
	return current
}

// compareWithPrevious compares a key with the previous key. If there is none, any key is greater.
func (v *tableVerifier) compareWithPrevious(key []byte) int {
	if !v.hasPrevious {
		return +1
	}
	return bytes.Compare(key, v.previousKey)
}

// faultIn returns the reason why a version cannot come next, or "" if it can. keyOrder is the
// result of compareWithPrevious.
func (v *tableVerifier) faultIn(version *Version, keyOrder int, isNewFamily bool) string {
	keySize := len(version.Key) - len(v.familyPrefix)
	var familyErr error
	if isNewFamily {
		family, key := SplitKey(version.Key)
		keySize = len(key)
		familyErr = engine.CheckFamily(string(family))
	}

	// Keys ascend, and the revisions of one key descend.
	switch {
	case keyOrder < 0, keyOrder == 0 && version.Rev >= v.previousRev:
		return fmt.Sprintf("key %q at revision %d is out of order", version.Key, version.Rev)
	case keySize == 0, keySize > engine.MaxKeySize:
		return fmt.Sprintf("%.99q is no name of a key", version.Key)
	case familyErr != nil:
		return familyErr.Error()
	case version.Deleted && version.Size != 0:
		return fmt.Sprintf("the delete of key %q has a value", version.Key)
	case v.index == 0 && bytes.Compare(version.Key, v.part.Lo) < 0:
		return "a block begins before the bound of the previous one"
	}
	return ""
}

// checkUpperBound reports a fault if the last version of the part sorts after its bound, the upper
// limit that the index gives for the part.
func (v *tableVerifier) checkUpperBound() {
	keyOrder := bytes.Compare(v.previousKey, v.part.Hi)
	isOlderVersionOfBound := keyOrder == 0 && uint64(v.previousRev) < v.part.hiRev
	if keyOrder > 0 || isOlderVersionOfBound {
		v.reportCorrupt(v.part.offset, "a block has versions after its bound")
	}
}

// leavePart drops the references to the part, so that a huge value need not stay in memory while
// the next one is read.
func (v *tableVerifier) leavePart() {
	v.part = nil
	v.current = Version{}
}

// checkProperties compares the stored properties with the counted ones, unless a fault has spoiled
// the count.
func (v *tableVerifier) checkProperties() {
	if v.hasFault {
		return
	}

	// Parse the properties again, because t.Info may have assigned revisions in place of the stored
	// ones.
	t := v.table
	stored := Info{Kind: t.Info.Kind, flags: t.Info.flags}
	if err := stored.parse(t.bytesAt(t.PropOff, t.footerEnd-tableFooterSize-t.PropOff)); err != nil {
		v.reportCorrupt(t.PropOff, err.Error())
		return
	}

	// These properties cannot be derived from the versions.
	counted := &v.counted
	counted.Kind = t.Info.Kind
	counted.blocks = t.Info.blocks
	counted.SnapshotRev, counted.SnapshotStamp = stored.SnapshotRev, stored.SnapshotStamp

	const numberSize = 8 // bytes
	storedNumbers := stored.numbers()
	for i, number := range counted.numbers() {
		if *number != *storedNumbers[i] {
			v.reportCorrupt(t.PropOff+int64(i*numberSize), "the properties do not match the versions")
			return
		}
	}
	if !bytes.Equal(counted.First, stored.First) || !bytes.Equal(counted.Last, stored.Last) {
		v.reportCorrupt(t.PropOff, "the properties have a wrong first or last key")
	}
}

func (v *tableVerifier) reportFault(err error) {
	v.hasFault = true
	v.report(err, v.part)
}

func (v *tableVerifier) reportCorrupt(offset int64, reason string) {
	v.reportFault(v.table.Corrupt(offset, reason))
}
