package jobs

import "testing"

func TestFirstFailure(t *testing.T) {
	db := newDatabase(t, "job:0", "job:7", "job:3")
	// The second worker finds that the first one has run all the jobs.
	for i, q := range []*Queue{loadQueue(t, db, "job:*"), loadQueue(t, db, "job:*")} {
		w := newWorker(func(string) {})
		if err := w.Run(t.Context(), q); err != nil {
			t.Fatal(err)
		}
		if got, want := w.FirstFailure(t.Context(), db.Store.(CommitReader)), `"job:7" failed: exit status 7`; got != want {
			t.Errorf("worker %d: FirstFailure() = %q, want %q", i, got, want)
		}
	}
}
