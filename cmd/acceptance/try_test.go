package acceptance

import (
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
)

// A restore may also happen while try waits for the user's answer.
func TestTryWarnsOfARestoreDuringItsQuestion(t *testing.T) {
	path, snapshot := testDirectory(t), filepath.Join(t.TempDir(), "good.kvs")
	run := func(args ...string) {
		if code, _, errs := invoke(t, "", append([]string{"-d", path}, args...)...); code != exit.Yes {
			t.Fatalf("%q = %d: %s", args, code, errs)
		}
	}
	run("snapshot", "save", snapshot)
	s, _, errs := testSession(t)
	if err := s.DB.CloseStore(); err != nil {
		t.Fatal(err)
	}
	s.Settings.DB = path
	s.AskUser = func(string) (string, error) {
		run("restore", "-y", "--replace", snapshot)
		return "y", nil
	}
	if err := runLine(t.Context(), s, strings.Fields("try -- kvsh set total 1")); err != nil {
		t.Fatal(err)
	}
	if want := "warning: the database was restored"; strings.Count(errs.String(), want) != 1 {
		t.Errorf("try said %q, want %q once", errs, want)
	}
	run("exists", "total")
}
