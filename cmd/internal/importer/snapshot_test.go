package importer

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/format/files"
)

func TestConvertWarnsOfMissingRecords(t *testing.T) {
	path := filepath.Join(t.TempDir(), "in.jsonl")
	text := record("", "a", "1") + record("f", "a", "2") + record("", "a", "3") + `{"key":"x","value":"1","expires":"1970-01-01T00:00:00Z"}`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	snapshot, err := Convert(t.Context(), files.ImportOptions{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	want := []string{"1 record replaced by later ones with the same key", "1 record left out as expired"}
	if !slices.Equal(snapshot.Warnings, want) {
		t.Errorf("Warnings = %q, want %q", snapshot.Warnings, want)
	}
}
