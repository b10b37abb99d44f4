package local

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

func someManifest() *manifest.Manifest {
	return &manifest.Manifest{
		Ident:       manifest.Identity{ID: [16]byte{1, 2, 3, 0xff}, Copy: 77, Created: time.Date(2026, 11, 21, 7, 43, 58, 0, time.UTC)},
		Generation:  12,
		Flushed:     log.Position{Rev: 913, Sum: 0x8d3f2a11, Stamp: 78},
		HistoryFrom: 4, HistoryStamp: 5, HistoryBytes: 6,
		Settings: []manifest.Setting{{Name: "fsync", Value: "never"}, {Name: "odd", Value: "a \"b\"\n"}},
		Merge:    &manifest.Merge{Out: 9, In: []uint64{4, 5}},
		Tables: []manifest.TableLine{
			{Ref: table.Ref{ID: 1, Size: 2, Sum: 3, Entries: 4}, Run: 4, MinRev: 1, MaxRev: 7, Lower: "\x00k ", First: "\x00", Last: "f\x00\xff\" \n"},
			{Ref: table.Ref{ID: 1<<64 - 1, Size: 1 << 40, Sum: 1<<32 - 1, Entries: 1}, Run: 5, As: table.Assigned{Rev: 3, Stamp: 4, Origin: 1<<64 - 1}},
		},
	}
}

// MANIFEST and MARK are read as they were written. If a bit is wrong, or if a byte is missing or
// added, reading returns ErrDamaged.
func TestSmallFiles(t *testing.T) {
	man := someManifest()
	restored := &manifest.Manifest{Ident: man.Ident, HistoryFrom: 8, Flushed: log.Position{Rev: 7, NoSum: true, Stamp: 9}}
	mk := log.Mark{Copy: 1, Boot: vfs.BootID{2}, Pos: log.Position{Rev: 3, Sum: 4, Stamp: 5, Segment: 1, Offset: 99}, Durable: 3, SyncedAt: 6, Generation: 7}
	anyMark := log.Mark{Copy: 1, Pos: log.Position{Rev: 3, NoSum: true, Segment: 4}}
	encodeMark := func(m log.Mark) []byte { b := m.Encode(); return b[:] }
	for _, c := range []struct {
		name   string
		bytes  []byte
		decode func([]byte) (any, error)
		want   any
	}{
		{"MANIFEST", man.Encode(), func(b []byte) (any, error) { return manifest.Decode(manifest.File, b) }, man},
		{"MANIFEST of a restored database", restored.Encode(), func(b []byte) (any, error) { return manifest.Decode(manifest.File, b) }, restored},
		{"MARK", encodeMark(mk), decodeMarkError, mk},
		{"MARK without a checksum", encodeMark(anyMark), decodeMarkError, anyMark},
	} {
		got, err := c.decode(c.bytes)
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s reads back as %+v, %v, want %+v", c.name, got, err, c.want)
		}
		for n := range c.bytes {
			if _, err := c.decode(c.bytes[:n]); err == nil {
				t.Errorf("%s cut to %d bytes reads", c.name, n)
			}
			for bit := range 8 {
				damaged := bytes.Clone(c.bytes)
				damaged[n] ^= 1 << bit
				if _, err := c.decode(damaged); !errors.Is(err, engine.ErrDamaged) {
					t.Errorf("%s with bit %d of byte %d flipped = %v, want ErrDamaged", c.name, bit, n, err)
				}
			}
		}
		// Only a mark may be followed by more bytes, which are its parity.
		_, isMark := c.want.(log.Mark)
		if _, err := c.decode(append(bytes.Clone(c.bytes), 'x')); (err == nil) != isMark {
			t.Errorf("%s with a further byte = %v", c.name, err)
		}
	}
}

func decodeMarkError(b []byte) (any, error) {
	m, reason := log.DecodeMark(b)
	if reason != "" {
		return m, &engine.CorruptError{File: log.MarkFile, Reason: reason}
	}
	return m, nil
}

// A MANIFEST with a newer format returns ErrNewer, not ErrDamaged.
func TestNewerFiles(t *testing.T) {
	later := func(b []byte, from, to string) []byte {
		return withChecksum(bytes.Replace(body(b), []byte(from), []byte(to), 1))
	}
	if _, err := manifest.Decode(manifest.File, later(someManifest().Encode(), "format 1", "format 2")); !errors.Is(err, engine.ErrNewer) || errors.Is(err, engine.ErrDamaged) {
		t.Errorf("MANIFEST of format 2 = %v, want ErrNewer", err)
	}
}

// Stamps always grow. If the clock goes back by less than a minute, they keep the time. Otherwise
// they have the time of the clock.
func TestStampNext(t *testing.T) {
	const hour = 3_600_000
	s := engine.Stamp(0)
	for _, c := range []struct{ now, want int64 }{
		{hour, hour},
		{hour, hour},
		{hour - 59_999, hour},
		{hour - 60_000, hour - 60_000},
		{9 * hour, 9 * hour},
		{0, 0},
		{-5, 0},
		{1 << 50, 1<<42 - 1},
		{hour, hour},
	} {
		next := s.Next(time.UnixMilli(c.now))
		if next <= s || !next.Time().Equal(time.UnixMilli(c.want)) {
			t.Errorf("Next(%d ms) after %d = %d, %d ms; want more, and %d ms", c.now, s, next, next.Time().UnixMilli(), c.want)
		}
		s = next
	}
	for i := range int64(200) { // more often than the counter in a stamp allows
		next := s.Next(time.UnixMilli(i % 2 * hour))
		if next <= s {
			t.Fatalf("Next = %d after %d, want more", next, s)
		}
		s = next
	}
}
