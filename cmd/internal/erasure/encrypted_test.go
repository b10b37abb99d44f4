package erasure

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/secret"
)

// Another writer stores the text after Prepare has searched for it, and before the commit.
func TestTextWrittenAfterTheSearchIsErased(t *testing.T) {
	noEnv := func(string) (string, bool) { return "", false }
	s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, LookupEnv: noEnv})
	defer s.Close()
	s.Settings.DB = filepath.Join(t.TempDir(), "a.kv")
	set := func(value string) dbconn.WriteResult {
		w, err := s.DB.Update(t.Context(), func(tx engine.Tx) error { return tx.Set("k", []byte(value)) })
		if err != nil {
			t.Fatal(err)
		}
		return w
	}

	const text, ciphertext = "hunter2", secret.Marker + "AAAA"
	k := dbconn.QueuedKey{Key: "k"}
	set("older")
	var w Write
	err := w.Prepare(t.Context(), s, dbconn.Secret{QueuedKey: k, Sum: secret.SumOf([]byte(ciphertext)), Text: secret.SumsOfText([]byte(text))})
	if err != nil {
		t.Fatal(err)
	}
	set(text)
	if err := w.Finish(t.Context(), s, set(ciphertext)); err != nil {
		t.Fatal(err)
	}

	store, err := s.DB.OpenCurrent(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var values []string
	err = eachValue(t.Context(), store, k, func(value []byte) { values = append(values, string(value)) })
	if got, want := strings.Join(values, " "), ciphertext+" older"; err != nil || got != want {
		t.Errorf("the values of k = %q, %v, want %q", got, err, want)
	}
}
