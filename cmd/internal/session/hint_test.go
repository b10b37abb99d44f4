package session

import (
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/setting"
)

// databaseThatKeeps returns the path of a new database with the given history.keep.
func databaseThatKeeps(t *testing.T, keep string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "a.kv")
	db, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Update(t.Context(), func(tx engine.Tx) error { return tx.Set("k", nil) }); err != nil {
		t.Fatal(err)
	}
	if err := db.SetSetting(t.Context(), setting.Keep, keep); err != nil {
		t.Fatal(err)
	}
	return path
}

// The retention of the full database decides, even if the session has another one, as in a sync.
func TestFullDiskHintSparesALongHistory(t *testing.T) {
	const erase, preview = "compact --keep 0s", "compact --keep 0s --dry-run"
	s := NewSession(terminal.Streams{
		In: strings.NewReader(""), Out: io.Discard, Err: io.Discard,
		LookupEnv: func(string) (string, bool) { return "", false },
	})
	check := func(situation string, err error, want string) {
		t.Helper()
		if got := s.hintText(err); !strings.HasSuffix(got, want) {
			t.Errorf("%s: hintText() = %q, want it to end with %q", situation, got, want)
		}
	}
	ordinary := databaseThatKeeps(t, setting.DefaultKeep)
	for keep, want := range map[string]string{"1h": erase, "168h": erase, "8d": preview, "1y": preview, "forever": preview} {
		path := databaseThatKeeps(t, keep)
		full := &fs.PathError{Op: "write", Path: filepath.Join(path, "log", "1"), Err: syscall.ENOSPC}
		s.Settings.DB = path
		check(keep, full, want)
		s.Settings.DB = ordinary
		check(keep+" on the other side", &exit.Error{Err: full, DB: path}, want)
	}
	check("a server whose settings are unknown", &exit.Error{Err: syscall.ENOMEM, DB: "redis://127.0.0.1/app"}, preview)
}

// compact --keep 0s also empties quarantine/, which may have the only copy of some writes.
func TestFullDiskHintMentionsQuarantine(t *testing.T) {
	s := NewSession(terminal.Streams{LookupEnv: func(string) (string, bool) { return "", false }})
	s.Settings.DB = databaseThatKeeps(t, setting.DefaultKeep)
	if what, _ := s.LastResortForSpace(); !strings.HasSuffix(what, "any files in quarantine/") {
		t.Errorf("LastResortForSpace() = %q, want it to name quarantine/", what)
	}
}
