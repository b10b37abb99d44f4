package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
)

// patternedValue returns bytes that count up from start. Their period is a prime, so a misplaced buffer changes them.
func patternedValue(start, size int) []byte {
	value := make([]byte, size)
	for i := range value {
		value[i] = byte((start + i) % 251)
	}
	return value
}

// largeRecordDB creates a database whose second record is several times larger than the buffer that
// reads the log. It returns the segment, and the offset and the length of that record.
func largeRecordDB(t *testing.T) (dir, segment string, offset, length int64) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "t.kv")
	o := Options{sizes: defaultSizes}
	o.sizes.segment, o.sizes.longTail = 1<<30, 1<<30
	db := openTest(t, dir, o)
	set := func(keys, size int) {
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) (err error) {
			for i := range keys {
				err = errors.Join(err, tx.Set(fmt.Sprintf("%d of %d", i, keys), patternedValue(i, size)))
			}
			return err
		})
	}
	set(1, 10)
	offset = db.writer.mark.Pos.Offset
	set(5, log.ScanBuffer)
	length = db.writer.mark.Pos.Offset - offset
	set(3, 10)
	db.Close()
	return dir, filepath.Join(dir, log.Dir, log.SegmentName(1)), offset, length
}

// Records that are larger than the buffer are read correctly.
func TestLargeRecord(t *testing.T) {
	dir, _, _, _ := largeRecordDB(t)
	db := openTest(t, dir, Options{MustExist: true})
	err := db.View(t.Context(), func(tx engine.Tx) error {
		for keys, size := range map[int]int{1: 10, 5: log.ScanBuffer, 3: 10} {
			for i := range keys {
				key := fmt.Sprintf("%d of %d", i, keys)
				got, err := tx.Get(key)
				if want := patternedValue(i, size); err != nil || !bytes.Equal(got.Value, want) {
					t.Errorf("Get(%q) = %.20q (%d bytes), %v, want %.20q (%d bytes)", key, got.Value, len(got.Value), err, want, size)
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// If any byte of a large record is wrong, reading returns ErrDamaged.
func TestLargeRecordDamaged(t *testing.T) {
	dir, segment, offset, length := largeRecordDB(t)
	good, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	for at := offset + 4; at < offset+length; at += length / 50 { // after the length field
		bad := bytes.Clone(good)
		bad[at] ^= 0x10
		if err := os.WriteFile(segment, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		db := openTest(t, dir, Options{MustExist: true})
		err := db.View(t.Context(), func(tx engine.Tx) error {
			_, err := tx.Get("2 of 5")
			return err
		})
		var damage *engine.CorruptError
		if !errors.As(err, &damage) || damage.Offset != offset {
			t.Errorf("Get with byte %d changed = %v, want damage at byte %d", at, err, offset)
		}
		db.Close()
	}
}
