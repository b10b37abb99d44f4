package local

import (
	"bytes"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
)

// oneWayStream returns the stream that db sends if it reads no answers.
func oneWayStream(t *testing.T, db *DB) []byte {
	t.Helper()
	var stream bytes.Buffer
	if _, err := db.Send(t.Context(), &stream, nil, false); err != nil {
		t.Fatal(err)
	}
	return stream.Bytes()
}

// A stream with a malformed beginning creates no database, even if its checksums are correct.
func TestReceiveMalformedStart(t *testing.T) {
	db := openTest(t, filepath.Join(fixture.Dir(t), "from.kv"), Options{})
	fixture.Update(t, db, fixture.SetKey("k"))
	header := oneWayStream(t, db)[:streamHeaderSize]
	newerHeader, foreignHeader := slices.Clone(header), slices.Clone(header)
	newerHeader[len(streamMagic)]++
	foreignHeader[streamHeaderSize-1]++

	validStart := func(s *sender) error {
		_, _, err := s.writeStart(t.Context(), 0)
		return err
	}
	shortStart := func(s *sender) error { return s.writePart(partStart, make([]byte, 31)) }
	noSnapshot := func(s *sender) error { return s.writePart(partStart, make([]byte, 32)) }

	for name, c := range map[string]struct {
		header []byte
		start  func(*sender) error
		want   error
	}{
		"newer format":                 {newerHeader, validStart, engine.ErrNewer},
		"snapshot of another database": {foreignHeader, validStart, ErrStream},
		"short start":                  {header, shortStart, ErrStream},
		"no snapshot":                  {header, noSnapshot, ErrStream},
	} {
		stream := bytes.NewBuffer(slices.Clone(c.header))
		s := sender{db: db, out: stream, sum: crc32.ChecksumIEEE(c.header)}
		if err := errors.Join(c.start(&s), s.writePart(partEnd, nil)); err != nil {
			t.Fatal(err)
		}

		to := filepath.Join(fixture.Dir(t), "to.kv")
		if _, err := Receive(t.Context(), to, stream, nil, false, Options{}); !errors.Is(err, c.want) {
			t.Errorf("%s: Receive = %v, want %v", name, err, c.want)
		}
		if _, err := Open(to, Options{MustExist: true}); !errors.Is(err, engine.ErrNoDatabase) {
			t.Errorf("%s: Open = %v, want ErrNoDatabase", name, err)
		}
	}
}

// An existing copy keeps only the two ends of a large snapshot in memory. It still finds the
// sender's history.keep in them.
func TestReceiveAdoptsKeepFromLargeSnapshot(t *testing.T) {
	ctx, dir := t.Context(), fixture.Dir(t)
	to := filepath.Join(dir, "to.kv")
	db := openTest(t, filepath.Join(dir, "from.kv"), Options{})
	incompressible := make([]byte, 3*endSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(incompressible)
	err := errors.Join(engine.Set(ctx, db, "k", incompressible), db.Compact(ctx, CompactOptions{Keep: new(time.Duration)}))
	if err != nil {
		t.Fatal(err)
	}

	for _, keep := range []string{"1d", "2d"} {
		if err := db.SetSetting(ctx, setting.Keep, keep); err != nil {
			t.Fatal(err)
		}
		if _, err := Receive(ctx, to, bytes.NewReader(oneWayStream(t, db)), nil, false, Options{}); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := setting.KeepOf(ctx, openTest(t, to, Options{})); got != 48*time.Hour || err != nil {
		t.Errorf("history.keep of the copy = %v, %v, want 48h", got, err)
	}
}
