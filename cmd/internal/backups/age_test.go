package backups

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
)

// A current backup of one database does not count for another one with the same name.
func TestCheckAgeOfDatabasesWithOneName(t *testing.T) {
	saved := func(source string, age time.Duration) Backup {
		return Backup{Name: "n", Path: t.TempDir() + "/n.kvs", Source: source, Created: time.Now().Add(-age)}
	}
	const week = 7 * 24 * time.Hour
	for _, test := range []struct {
		name         string
		other        Backup
		fails, warns bool
	}{
		{name: "older backup of the same database", other: saved("a-1", week)},
		{name: "current other database", other: saved("b-1", time.Hour)},
		{name: "stale other database", other: saved("b-1", week), fails: true},
		{name: "stale copy", other: saved("a-2", week), warns: true},
	} {
		notices, err := CheckAge("backups", []Backup{saved("a-1", 0), test.other}, 26*time.Hour)
		warns := slices.ContainsFunc(notices, func(n notice.Notice) bool {
			return n.Level == notice.LevelAlert && strings.Contains(n.Text, "one copy of n")
		})
		if (err != nil) != test.fails || warns != test.warns {
			t.Errorf("%s: error %v, notices %v; want error: %v, warning: %v", test.name, err, notices, test.fails, test.warns)
		}
	}
}

func TestCheckAgeSaysWhy(t *testing.T) {
	t.Chdir(t.TempDir())
	saved := func(name, source string, age time.Duration) Backup {
		return Backup{Name: name, Path: "b/f.kvs", Source: source, Created: time.Now().Add(-age)}
	}
	withoutHistory := saved("n", "a-1", 0)
	withoutHistory.isFallback = true
	fresh, stale := saved("n", "a-1", time.Hour), saved("n", "a-1", 7*day)

	for _, test := range []struct {
		intact        []Backup
		message, hint string
	}{
		{nil, `"b" has no intact backup`, "its disk is mounted"},
		{[]Backup{saved("", "a-1", time.Hour)}, "", ""},
		{[]Backup{saved("", "a-1", 7*day)}, "no current backup: the last run was", "its disk is mounted"},
		{[]Backup{stale}, "no current backup of n: the last run was", "its disk is mounted"},
		{[]Backup{saved(emptyStem, "a-1", 7*day)}, "no current backup of .*: the last run was", "its disk is mounted"},
		{[]Backup{saved("n", "a-1", -day)}, `all backups of n in "b" are dated in the future`, "check the clock"},
		{[]Backup{stale, withoutHistory}, "no current backup of n: the job fails", "run check"},
		{[]Backup{withoutHistory}, "no current backup of n: the job fails", "run check"},
		{[]Backup{fresh, withoutHistory}, "", ""},
		{[]Backup{stale, saved("n", "b-1", 0)}, "no current backup of one of the databases named n:", "move its snapshots"},
		{[]Backup{stale, saved("m", "b-1", 0)}, "no current backup of n:", "its disk is mounted"},
	} {
		_, err := CheckAge("b", test.intact, day)
		e, _ := errors.AsType[*exit.Error](err)
		if test.message == "" && err == nil {
			continue
		}
		if e == nil || test.message == "" || !strings.HasPrefix(e.Msg, test.message) || !strings.Contains(e.Hint.Text, test.hint) {
			t.Errorf("CheckAge(%v) = %#v, want %q with the hint %q", test.intact, e, test.message, test.hint)
		}
	}
}
