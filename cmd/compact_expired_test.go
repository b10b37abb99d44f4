package cmd

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
)

// compact --keep 0s says that it leaves expired keys, and what removes them.
func TestCompactNamesExpiredKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.kv")
	then := time.Now().AddDate(0, 0, -80)
	db, err := local.Open(path, local.Options{Now: func() time.Time { return then }})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(t.Context(), func(tx engine.Tx) error { return tx.SetExpiring("k", []byte("v"), then.Add(time.Hour)) })
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	p := kvshProcess(t, path, "compact", "--keep", "0s")
	p.Stderr = nil
	out, err := p.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "1 expired key") || !strings.Contains(string(out), "two later writes") {
		t.Errorf("compact --keep 0s = %v and printed %q, want a notice about the expired key", err, out)
	}
}
