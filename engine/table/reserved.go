package table

import (
	"bytes"
	"context"
)

// UserKeys returns how many distinct keys the table has outside the reserved column families, whose names begin with a
// dot. It reads the keys of those families. If they are damaged, the result includes the ones that cannot be read.
func (t *Table) UserKeys(ctx context.Context) int64 {
	keys := int64(t.Info.Keys)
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
