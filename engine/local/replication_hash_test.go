package local

import (
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/internal/fixture"
)

// A copy records a comparison only if it has the sender's state as of the sender's time.
func TestCheckHash(t *testing.T) {
	ctx := t.Context()
	db := Memory(Options{})
	defer db.Close()
	fixture.MustUpdate(t, db, set(0, 1, 10))
	fixture.MustUpdate(t, db, set(0, 1, 20))
	if err := db.Compact(ctx, CompactOptions{Keep: new(time.Duration)}); err != nil {
		t.Fatal(err)
	}
	sum, at, err := db.hashAt(ctx, 2, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	encode := func(rev engine.Rev, at int64, sum history.Digest) []byte {
		const senderID = 7
		return append(encodeUint64s(senderID, uint64(rev), uint64(at)), sum[:]...)
	}

	a := applier{db: db}
	for _, test := range []struct {
		name       string
		content    []byte
		want       error
		isRecorded bool
	}{
		{name: "the sender lacks the state"},
		{name: "too short", content: encode(2, at, sum)[1:], want: ErrStream},
		{name: "the copy lacks the state", content: encode(1, at, history.Digest{})},
		{name: "an earlier time", content: encode(2, at-1, history.Digest{})},
		{name: "other contents", content: encode(2, at, history.Digest{}), want: ErrNewCopy},
		{name: "equal", content: encode(2, at, sum), isRecorded: true},
		{name: "compared before", content: encode(2, at, history.Digest{}), isRecorded: true},
	} {
		err := a.checkHash(ctx, test.content)
		isRecorded := db.writer.man.Setting(settingCompared, "") != ""
		if !errors.Is(err, test.want) || isRecorded != test.isRecorded {
			t.Errorf("%s: checkHash() = %v, recorded %t, want %v, %t", test.name, err, isRecorded, test.want, test.isRecorded)
		}
	}
}
