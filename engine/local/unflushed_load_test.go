package local

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
)

// openWithUnflushedLoad returns two handles of a database with a set and then a load, whose tables
// only the log names. The reader has not opened those tables.
func openWithUnflushedLoad(t *testing.T) (writer, reader *DB) {
	t.Helper()
	dir := fixture.Dir(t)
	writer = openTest(t, dir, Options{sizes: ingestSizes})
	fixture.Update(t, writer, fixture.SetKey("first"))
	loadWithoutFlush(t, writer, jobWrites(0, 100, &fixture.Cell{Value: "1"}))
	return writer, openTest(t, dir, Options{})
}

// writeAndPurge removes the tables and the history of the present state.
func writeAndPurge(t *testing.T, db *DB) {
	t.Helper()
	fixture.Update(t, db, fixture.SetKey("later"))
	if err := db.Compact(t.Context(), CompactOptions{Keep: new(time.Duration)}); err != nil {
		t.Fatal(err)
	}
}

func TestOpenTablesKeepsUnflushedLoadReadable(t *testing.T) {
	writer, reader := openWithUnflushedLoad(t)
	err := reader.View(t.Context(), func(tx engine.Tx) error {
		if err := tx.(*familyTx).OpenTables(); err != nil {
			return err
		}
		writeAndPurge(t, writer)
		_, err := tx.Get(jobKey(99))
		return err
	})
	if err != nil {
		t.Errorf("Get after a purge = %v", err)
	}
}

func TestSnapshotOfUnflushedLoadBesideMerge(t *testing.T) {
	for _, kind := range []SnapshotOptions{{}, {isForReplica: true}, {History: true}} {
		writer, reader := openWithUnflushedLoad(t)
		snapshotBytes(t, reader, kind, func(*table.Options) { writeAndPurge(t, writer) })
	}
}

func TestSnapshotFromBeforeLostLoad(t *testing.T) {
	writer, reader := openWithUnflushedLoad(t)
	if err := os.RemoveAll(filepath.Join(writer.dir.Path(), table.Dir)); err != nil {
		t.Fatal(err)
	}
	discard := func(backup.Info) (io.Writer, error) { return io.Discard, nil }
	if info, err := reader.SaveSnapshot(t.Context(), 1, SnapshotOptions{Begin: discard}); info.Keys != 1 || err != nil {
		t.Errorf("SaveSnapshot(1) = %d keys, %v, want 1 key", info.Keys, err)
	}
}
