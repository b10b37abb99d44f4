package syncer

import (
	"errors"
	"testing"
	"time"

	"kvsh/engine"
)

// An item that is too large is tried again without the losing value, and then reported.
func TestPutOfLargeItem(t *testing.T) {
	incoming := item{keyedMetadata: keyedMetadata{keyRef: refOf("\x00k")}, value: []byte("new"), author: "bob"}
	incoming.version = version{engine.Stamp(0).Next(time.Now().Add(time.Hour)), 1}

	for _, test := range []struct {
		refusals             int
		forOldClient         bool
		wantSkipped, wantErr bool
		wantConflicts        []string
	}{
		{refusals: 0, wantConflicts: []string{"k: old by ada, lost to bob"}},
		{refusals: 1, wantConflicts: []string{"k:  by ada, lost to bob"}},
		{refusals: 2, wantSkipped: true},
		{refusals: 2, forOldClient: true, wantErr: true},
	} {
		db := authoredStores(t, "ada")[0]
		setValue(t, db, "k", "old")
		s := &storeEnd{Store: &refusingStore{db, engine.ErrTooLarge, test.refusals}, forOldClient: test.forOldClient}

		result, err := s.put(t.Context(), []item{incoming})
		isTooLarge := errors.As(err, new(*TooLargeError))
		if err != nil && !isTooLarge {
			t.Fatal(err)
		}
		isSkipped := len(result.outcomes) == 1 && result.outcomes[0].tooLarge
		if isSkipped != test.wantSkipped || isTooLarge != test.wantErr {
			t.Errorf("%+v: put() = %+v, %v", test, result, err)
		}
		wantConflicts(t, db, test.wantConflicts...)
	}
}
