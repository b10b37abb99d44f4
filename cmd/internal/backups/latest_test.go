package backups

import (
	"strings"
	"testing"
	"time"
)

// --latest goes by the time of the save, warns if an earlier file has a later state, and refuses a file from the future.
func TestLatest(t *testing.T) {
	inWorld(t, func(w *world) {
		o := Request{Latest: true, Databases: []string{"app.kv"}}
		w.nights(2, 9, at(1, 1, 1), at(2, 1, 1))
		newest := &w.files[3]
		warnings := func() (n Notices) {
			if b, why := o.choose(choiceInput{all: w.files}); why != nil || b.Path != newest.Path {
				t.Fatalf("choose() = %s, %v, want %s", b.Path, why, newest.Path)
			}
			o.warnIfLatestLacksData(&n, *newest, w.files)
			return n
		}
		if n := warnings(); len(n) != 0 {
			t.Errorf("the warnings are %v, want none", n)
		}
		newest.Rev, newest.Stamp = 2, 2
		if n := warnings(); len(n) != 1 || !strings.Contains(n[0].Text, w.files[2].Path) {
			t.Errorf("for a stale copy, the warnings are %v, want one that names %s", n, w.files[2].Path)
		}
		newest.Created = time.Now().Add(day)
		_, why := o.choose(choiceInput{all: w.files})
		if err := o.refusal(why, w.files, w.dir); err == nil || !strings.Contains(err.Error(), "future") {
			t.Errorf("choose() = %v, want a refusal of the file from the future", err)
		}
	})
}
