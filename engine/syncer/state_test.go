package syncer

import (
	"errors"
	"strings"
	"testing"

	"kvsh/engine"
)

// Long keys are visited last. That must not hide an error at the last of the other keys.
func TestExportStopsAtAnError(t *testing.T) {
	db := authoredStores(t, "ada")[0]
	mustSet(t, db, strings.Repeat("a", engine.MaxKeySize), "z")
	errFull := errors.New("full")
	err := Export(t.Context(), db, func(writes ...engine.Write) error {
		if writes[0].Key == "z" {
			return errFull
		}
		return nil
	})
	if !errors.Is(err, errFull) {
		t.Errorf("Export() = %v, want %v", err, errFull)
	}
}
