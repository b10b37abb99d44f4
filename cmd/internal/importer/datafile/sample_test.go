package datafile

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"kvsh/format/files"
)

// writeDataFile writes text to a file, and compresses it if the name says so.
func writeDataFile(t *testing.T, name, text string) {
	t.Helper()
	data := []byte(text)
	if strings.HasSuffix(name, ".gz") {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		if _, err := z.Write(data); errors.Join(err, z.Close()) != nil {
			t.Fatal("cannot compress", name)
		}
		data = b.Bytes()
	}
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// The large files are damaged at the end, which would change a hint that read so far.
func TestHintsReadOnlyASample(t *testing.T) {
	t.Chdir(t.TempDir())
	const rows = 800
	cell := strings.Repeat("x", 8<<10)
	table := strings.Repeat("1,"+cell+"\n", rows) + `2,"open`
	list := "[" + strings.Repeat(`{"id":1,"bio":"`+cell+`"},`, rows)
	for _, c := range []struct {
		name, text          string
		wantNumber, wantMap bool
	}{
		{"large.csv", "id,bio\n" + table, true, false},
		{"large.csv.gz", "id,bio\n" + table, true, false},
		{"pairs.csv", "key,value\n" + table, false, false},
		{"header.csv", "id,name,bio\n", false, false},
		{"list.json", list, true, false},
		{"large.json", `{"users":` + list, false, true},
		{"small.json", `{"users":[{"id":1}]}`, true, true},
	} {
		writeDataFile(t, c.name, c.text)
		command := fmt.Sprint(ImportCommand(t.Context(), c.name))
		if strings.Contains(command, "--number") != c.wantNumber {
			t.Errorf("ImportCommand(%q) = %s, want --number: %v", c.name, command, c.wantNumber)
		}
		if _, ok := MapImportCommand(t.Context(), c.name); ok != c.wantMap {
			t.Errorf("MapImportCommand(%q) = %v, want %v", c.name, ok, c.wantMap)
		}
	}
}

func TestSampleCanBeCanceled(t *testing.T) {
	t.Chdir(t.TempDir())
	writeDataFile(t, "t.csv", "key,value\na,1\n")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := readSample(ctx, files.ImportOptions{Name: "t.csv"}); !errors.Is(err, context.Canceled) {
		t.Errorf("readSample() = %v, want %v", err, context.Canceled)
	}
}
