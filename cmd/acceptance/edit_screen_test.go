package acceptance

import (
	"strings"
	"testing"
)

func TestEditShowsItsChangesOnASmallScreen(t *testing.T) {
	db, _ := numberedDB(t, 7)
	screen := smallScreen(t, "", db, "edit", "--prefix", "k:", "--", "tr", "v", "w")
	if !strings.Contains(screen, "k:000007") {
		t.Errorf("edit printed %q, want all seven keys", screen)
	}
}
