package local

import (
	"bytes"
	"errors"
	"hash/crc32"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
)

// After a misplaced part, a first copy keeps the earlier transactions, and a replacement is discarded.
func TestReceiveMisplacedPart(t *testing.T) {
	ctx := t.Context()
	db := openTest(t, filepath.Join(fixture.Dir(t), "from.kv"), Options{})
	fixture.MustUpdate(t, db, set(0, 1, 10))
	fixture.MustUpdate(t, db, set(0, 1, 20))
	record := func(rev engine.Rev) []byte {
		ops := []log.Operation{{Op: log.OpDelete, Key: []byte("k")}}
		encoded, _ := log.AppendRecord(nil, &log.Record{Rev: rev, Stamp: engine.Stamp(rev)}, ops)
		return encoded
	}

	for name, c := range map[string]struct {
		kind     byte
		content  []byte
		firstErr error
	}{
		"wrong kind":       {partSnapshot, record(2), ErrStream},
		"skipped revision": {partRecord, record(3), ErrStream},
		"early end":        {partEnd, nil, nil},
	} {
		var stream bytes.Buffer
		if _, err := db.Send(ctx, &stream, nil, false); err != nil {
			t.Fatal(err)
		}
		stream.Truncate(streamHeaderSize)
		s := sender{db: db, out: &stream, sum: crc32.ChecksumIEEE(stream.Bytes())}
		_, _, err := s.writeStart(ctx, 0)
		err = errors.Join(err, s.writePart(partRecord, record(1)), s.writePart(c.kind, c.content), s.writePart(partEnd, nil))
		if err != nil {
			t.Fatal(err)
		}

		to := filepath.Join(fixture.Dir(t), "to.kv")
		res, err := Receive(ctx, to, bytes.NewReader(stream.Bytes()), nil, false, Options{})
		if !errors.Is(err, c.firstErr) || res.Rev != 1 {
			t.Errorf("%s: Receive = %+v, %v, want revision 1 and %v", name, res, err, c.firstErr)
		}
		res, err = Receive(ctx, to, &stream, nil, true, Options{})
		if !errors.Is(err, ErrStream) || res != (Received{}) {
			t.Errorf("%s: Receive with replace = %+v, %v, want only ErrStream", name, res, err)
		}
	}
}

// A copy adopts a longer history.keep, and retains it when it is renewed from a sender with a shorter one.
func TestReceiveNeverShortensHistory(t *testing.T) {
	ctx, dir := t.Context(), fixture.Dir(t)
	to := filepath.Join(dir, "to.kv")
	db := openTest(t, filepath.Join(dir, "from.kv"), Options{})
	for i, step := range []struct {
		keep   string
		renews bool
		want   time.Duration
	}{
		{"1d", false, 24 * time.Hour},
		{"36h", false, 36 * time.Hour},
		{"2d", false, 48 * time.Hour},
		{"1d", true, 48 * time.Hour},
	} {
		fixture.MustUpdate(t, db, set(i, 1+i, 10))
		if step.renews {
			if err := db.Compact(ctx, CompactOptions{Keep: new(time.Duration)}); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(db.SetSetting(ctx, setting.Keep, step.keep), sendLive(ctx, db, to, 1<<40, Options{})); err != nil {
			t.Fatal(err)
		}
		if got, err := setting.KeepOf(ctx, openTest(t, to, Options{})); got != step.want || err != nil {
			t.Errorf("step %d: history.keep of the copy = %v, %v, want %v", i, got, err, step.want)
		}
	}
}

func TestCopyWithOwnCommitIsNotRenewed(t *testing.T) {
	ctx, dir := t.Context(), fixture.Dir(t)
	to := filepath.Join(dir, "to.kv")
	db := openTest(t, filepath.Join(dir, "from.kv"), Options{})
	fixture.MustUpdate(t, db, set(0, 1, 10))
	sendAndCompare(t, db, to, Options{})

	replica := openTest(t, to, Options{})
	err := errors.Join(
		replica.SetSetting(ctx, setting.Replica, "off"), engine.Set(ctx, replica, "own", nil),
		replica.SetSetting(ctx, setting.Replica, "on"),
		engine.Set(ctx, db, "a", nil), engine.Set(ctx, db, "b", nil),
		db.Compact(ctx, CompactOptions{Keep: new(time.Duration)}),
	)
	if err != nil {
		t.Fatal(err)
	}

	var stream bytes.Buffer
	if _, err := db.Send(ctx, &stream, nil, false); err != nil {
		t.Fatal(err)
	}
	if res, err := Receive(ctx, to, &stream, nil, false, Options{}); !errors.Is(err, ErrNewCopy) || res.Rev != 2 {
		t.Errorf("Receive = %+v, %v, want revision 2 and ErrNewCopy", res, err)
	}
}

// If the source was restored from an older snapshot, its copy may hold the only trace of the later
// commits. So the copy is not renewed, however far behind it is.
func TestCopyWithDiscardedCommitIsNotRenewed(t *testing.T) {
	ctx, dir := t.Context(), fixture.Dir(t)
	to, restoredPath := filepath.Join(dir, "to.kv"), filepath.Join(dir, "restored.kv")
	db := openTest(t, filepath.Join(dir, "from.kv"), Options{})
	fixture.Update(t, db, fixture.SetKey("saved"))
	snapshot := fixture.Snapshot(t, db)
	fixture.Update(t, db, fixture.SetKey("discarded"))
	sendAndCompare(t, db, to, Options{})

	if _, err := backup.Restore(ctx, snapshot.Path, restoredPath, backup.Options{}); err != nil {
		t.Fatal(err)
	}
	restored := openTest(t, restoredPath, Options{})
	fixture.Update(t, restored, fixture.SetKey("a"))
	fixture.Update(t, restored, fixture.SetKey("b"))
	if err := restored.Compact(ctx, CompactOptions{Keep: new(time.Duration)}); err != nil {
		t.Fatal(err)
	}

	res, err := Receive(ctx, to, bytes.NewReader(oneWayStream(t, restored)), nil, false, Options{})
	if !errors.Is(err, ErrNewCopy) || res.Rev != 2 {
		t.Errorf("Receive = %+v, %v, want revision 2 and ErrNewCopy", res, err)
	}
	if _, err := engine.Get(ctx, openTest(t, to, Options{}), "discarded"); err != nil {
		t.Errorf("Get(%q) = %v, want the copy to keep the key", "discarded", err)
	}
}
