package table

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// goldenTable returns the options and versions of the tables in testdata. They never change.
func goldenTable(compress bool) (Options, []Version) {
	var vs []Version
	for i := range 300 {
		key := fmt.Appendf(nil, "\x00user:%04d", i)
		for rev := i % 4; rev >= 0; rev-- {
			v := Version{Key: key, Rev: engine.Rev(rev*1000 + i + 1), Stamp: engine.Stamp(rev*1000+i) << 16, Origin: uint64(i % 2)}
			switch {
			case rev == 2:
				v.Deleted = true
			case i%7 == 0:
				v.Expires = 1_700_000_000_000 + int64(i)
				fallthrough
			default:
				v.Value = bytes.Repeat(fmt.Appendf(nil, "value %d ", i*i*i), 1+i%5)
				v.Size = len(v.Value)
			}
			vs = append(vs, v)
		}
	}
	vs = append(vs, Version{Key: []byte("cf\x00\xff\xfe"), Rev: 1, Stamp: 1, Value: []byte{0}, Size: 1})
	o := smallTable
	o.Kind, o.Compress, o.blockSize, o.pageSize, o.SnapshotRev = KindSnapshot, compress, 2000, 500, 4000
	return o, vs
}

// Every later version can read a table of format version 1. Writing the same versions gives the same
// bytes, unless they are compressed: compressors may improve.
func TestTableGolden(t *testing.T) {
	for _, name := range []string{"table-v1.kvt", "table-v1-deflate.kvt", "table-v1-parity.kvt"} {
		path, compress := "testdata/"+name, name == "table-v1-deflate.kvt"
		o, vs := goldenTable(compress)
		o.NoParity = name != "table-v1-parity.kvt"
		made, _ := writeTable(t, o, vs)
		now, err := os.ReadFile(made)
		if err != nil {
			t.Fatal(err)
		}
		if os.Getenv("KVSH_GOLDEN") != "" {
			if err := os.WriteFile(path, now, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		tab, err := Open(vfs.OS, path, path, Assigned{})
		if err != nil {
			t.Fatal(err)
		}
		defer tab.Release()
		tab.Verify(context.Background(), func(err error, _ *Part) { t.Errorf("Verify: %v", err) })
		checkSource(t, "iter", tab.Iter(Query{}), vs)
		for i := range vs {
			checkGet(t, tab, vs[i].Key, vs[i].Rev, &vs[i])
		}
		if i := tab.Info; i.Kind != o.Kind || i.SnapshotRev != 4000 || i.Database != o.Database || i.ID != 7 || i.Created != 1e12 {
			t.Errorf("%s: Info = %+v, want what goldenTable has", name, i)
		}
		if !compress && !bytes.Equal(now, tab.Data) {
			t.Errorf("%s: writing its versions again gives other bytes", name)
		}
	}
}
