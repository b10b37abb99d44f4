package backups

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/times"
)

// Each question names its cause, and offers both files and --latest.
func TestQuestion(t *testing.T) {
	all := slices.Concat(saves(at(1, 1, 1), 3), saves(at(2, 1, 1), 2, 1))
	o := Request{Databases: []string{"app.kv"}}
	for why, text := range map[reason]string{
		diverged:         "each has writes that the other lacks",
		separateSeries:   "different copies of one database",
		restoredCopy:     "was saved by a restored copy",
		concurrentCopies: "in use at the same time",
		inactiveCopy:     "snapshot rm --dry-run " + fileOf(2) + " " + fileOf(1),
		mayHaveMoved:     "either the database was moved",
		serverRolledBack: "until you move " + fileOf(2) + " away",
	} {
		refusal := o.refusal(&problem{reason: why, file: all[0], other: all[1]}, all, "nowhere").(*exit.Error)
		got := fmt.Sprint(refusal.Msg, refusal.Hint.Text, refusal.Hint.Commands)
		for _, want := range []string{text, "restore " + fileOf(3), "restore " + fileOf(2), "restore nowhere --latest"} {
			if !strings.Contains(got, want) {
				t.Errorf("reason %d: refusal() = %s, want it to contain %q", why, got, want)
			}
		}
	}
}

func TestExplainChoice(t *testing.T) {
	app, secondCopy := at(1, 1, 1), at(2, 1, 1)
	renamed, unrelated := app, secondCopy
	renamed.Name = "renamed"
	unrelated.Source = "new-2"
	latest := Request{Latest: true, Databases: []string{"app.kv"}}

	for _, test := range []struct {
		request     Request
		own, others []Backup // restore has chosen own[0]
		want        string
	}{
		{Request{At: times.Moment{Rev: 2}}, saves(app, 1), saves(secondCopy, 2), "it has the revision of --at"},
		{Request{}, saves(app, 90, 1), saves(restoredFrom(1, secondCopy), 2), "the last snapshot of another copy"},
		{latest, saves(app, 1), saves(renamed, 2, 3), "and 1 more: it is a newer snapshot of this database"},
		{latest, saves(app, 2), saves(unrelated, 1), "the one before it is of another database"},
		{latest, saves(restoredFrom(1, secondCopy), 3), saves(app, 2), "may have writes that it lacks"},
	} {
		all := slices.Concat(test.own, test.others)
		Sort(all)
		got := fmt.Sprint(test.request.explainChoice(test.own[0], all))
		if !strings.Contains(got, test.want) {
			t.Errorf("explainChoice() = %s, want it to contain %q", got, test.want)
		}
	}
}
