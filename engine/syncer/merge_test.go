package syncer

import (
	"testing"
	"time"

	"kvsh/engine"
)

// An item that is too large is tried again without the losing value, and then reported.
func TestPutOfLargeItem(t *testing.T) {
	incoming := item{keyRef: refOf("\x00k"), value: []byte("new"), author: "bob"}
	incoming.version = version{engine.Stamp(0).Next(time.Now().Add(time.Hour)), 1}

	for _, test := range []struct {
		refusals      int
		wantSkipped   bool
		wantConflicts []string
	}{
		{refusals: 0, wantConflicts: []string{"k: old by ada, lost to bob"}},
		{refusals: 1, wantConflicts: []string{"k:  by ada, lost to bob"}},
		{refusals: 2, wantSkipped: true},
	} {
		db := authoredStores(t, "ada")[0]
		setValue(t, db, "k", "old")
		s := &storeEnd{Store: &refusingStore{db, engine.ErrTooLarge, test.refusals}}

		result, err := s.put(t.Context(), []item{incoming})
		if err != nil {
			t.Fatal(err)
		}
		isSkipped := len(result.outcomes) == 1 && result.outcomes[0].tooLarge
		if isSkipped != test.wantSkipped {
			t.Errorf("%+v: put() = %+v, %v", test, result, err)
		}
		wantConflicts(t, db, test.wantConflicts...)
	}
}
