package query

import (
	"testing"
	"time"

	"kvsh/format/field"
)

func TestDeadlineOfATimeWithANewline(t *testing.T) {
	deadlines := Deadlines{{name: field.Whole, field: field.NewSet(field.Whole)}}
	due := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	if got := deadlines.Next("k", []byte("2030-01-01T00:00:00Z\n"), due.Add(-time.Hour)); !got.Equal(due) {
		t.Errorf("Next = %v, want %v", got, due)
	}
}
