package acceptance

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
)

// Commands that show transactions agree with log: an expiry is no change, and a write after an
// expiry creates the key.
func TestExpiryIsNoChange(t *testing.T) {
	path, now := filepath.Join(t.TempDir(), "a.kv"), time.Now().Add(-time.Hour)
	db, err := local.Open(path, local.Options{Now: func() time.Time { return now }})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	commit := func(w engine.Write, keys ...string) {
		err := db.Update(t.Context(), func(tx engine.Tx) error {
			for _, w.Key = range keys {
				if err := w.Apply(tx); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	value := []byte(`{"f":1}`)
	commit(engine.Write{Value: value, Expires: now.Add(time.Minute)}, "abandoned", "back", "deleted", "renewed")
	commit(engine.Write{Delete: true}, "deleted")
	commit(engine.Write{Value: value}, "renewed")
	now = now.Add(2 * time.Minute)
	commit(engine.Write{Value: value}, "back", "renewed")
	snapshot := path + "s"
	runStalled(t, path, "", "snapshot save --history "+strconv.Quote(snapshot), nil)

	for line, want := range map[string]string{
		"diff -m tsv":                 `\+\t\tback\t\t.*\n`,
		"diff -m tsv -n 1":            `\+\t\tback\t\t.*\n`,
		"diff -m tsv --since 2":       `\+\t\tback.*\n-\t\tdeleted.*\n~\t\trenewed.*\n`,
		"diff -m tsv 3 4":             `-\t\tabandoned.*\n~\t\tback.*\n`,
		"diff --prefix abandoned":     ``,
		"log -F f 4":                  `4\t.*\tback\t1\t\t\n`,
		"history -F f back":           `4\t.*\n1\t.*\n`,
		"history -F f renewed":        `1\t.*\n`,
		"history -m pretty -n 1 back": `rev 4 .*\n\+ back .*\n`,
	} {
		for _, source := range []string{path, snapshot} {
			_, out, errs := invoke(t, "", append([]string{source, "-q"}, strings.Fields(line)...)...)
			if !regexp.MustCompile(`^`+want+`$`).MatchString(out) || errs != "" {
				t.Errorf("%s %s = %q, %q, want %s", filepath.Base(source), line, out, errs, want)
			}
		}
	}
}
