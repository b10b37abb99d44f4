package repair_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/repair"
)

func TestCheckComparesRecordWithManifest(t *testing.T) {
	w := newWorld(t)
	w.write("k")
	w.compact(time.Hour)
	w.changeManifest(w.path, func(man *manifest.Manifest) { man.Flushed.Sum++ })

	report := checkTest(t, w.path, false)
	isMismatch := func(f repair.Fault) bool {
		return strings.Contains(f.Reason, "but MANIFEST says") && slices.Equal(f.Keys, []string{"k"})
	}
	if !slices.ContainsFunc(report.Faults, isMismatch) {
		t.Errorf("Check finds %+v, want a wrong checksum in the record of k", report.Faults)
	}
}

// A record in a newer format is not damage, so a repair must not drop it.
func TestNewerRecordStopsCheckAndRepair(t *testing.T) {
	for _, folder := range []string{log.Dir, log.HistoryDir} {
		t.Run(folder, func(t *testing.T) { testNewerRecordIn(t, folder) })
	}
}

func testNewerRecordIn(t *testing.T, folder string) {
	w := newWorld(t)
	w.write("a")
	w.write("b")
	if folder == log.HistoryDir {
		w.compact(time.Hour)
	}
	w.changeRecord(folder, 2, func(frame []byte) {
		const versionAt = 2
		_, lengthSize := binary.Uvarint(frame)
		sumAt := len(frame) - crc32.Size
		record := frame[lengthSize:sumAt]
		record[versionAt]++
		binary.LittleEndian.PutUint32(frame[sumAt:], crc32.ChecksumIEEE(record))
	})
	segment := filepath.Join(folder, log.SegmentName(1))
	before := w.load(w.path, segment)

	if _, err := repair.Check(t.Context(), nil, w.path, false); !errors.Is(err, engine.ErrNewer) {
		t.Errorf("Check = %v, want ErrNewer", err)
	}
	if _, err := repair.InPlace(t.Context(), nil, w.path, repair.Options{AcceptLoss: 1}); !errors.Is(err, engine.ErrNewer) {
		t.Errorf("InPlace = %v, want ErrNewer", err)
	}
	if !bytes.Equal(w.load(w.path, segment), before) {
		t.Errorf("InPlace has changed %s", segment)
	}
}
