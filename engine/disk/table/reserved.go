package table

import (
	"bytes"
	"context"
)

// UserKeys returns how many distinct keys the table has outside the reserved column families, whose
// names begin with a dot. It scans the keys of the reserved families, and subtracts them from the
// total. If damage or ctx ends that scan early, the remaining reserved keys are counted as the
// user's.
func (t *Table) UserKeys(ctx context.Context) int64 {
	keys := int64(t.Info.Keys)

	// An internal key begins with the name of its family, and '/' is the byte after '.'.
	reserved := Query{Lo: []byte("."), Hi: []byte("/"), KeysOnly: true}
	if bytes.Compare(t.Info.Last, reserved.Lo) < 0 {
		return keys
	}

	var last []byte
	_ = Each(ctx, t.Iter(reserved), func(v *Version) error {
		if !bytes.Equal(v.Key, last) {
			last = append(last[:0], v.Key...)
			keys--
		}
		return nil
	})
	return keys
}
