package datafile

import (
	"io"
	"slices"
	"strings"
	"testing"

	"kvsh/format/files"
)

func TestFormatsToTry(t *testing.T) {
	for _, c := range []struct {
		text     string
		compared files.Format
		o        Options
		want     []files.Format
	}{
		{" \n", files.INI, Options{}, []files.Format{files.Unknown}},
		{`{"a":1}`, files.TOML, Options{}, []files.Format{files.JSON}},
		{`{"a":1}`, files.TOML, Options{Key: "a"}, []files.Format{files.Unknown}},
		{"a=1\n", files.INI, Options{}, []files.Format{files.INI, files.Unknown}},
		{"a=1\n", files.Unknown, Options{}, []files.Format{files.Unknown}},
		{"a=1\n", files.Unknown, Options{ComparedWith: "-"}, []files.Format{files.TOML, files.Unknown, files.YAML}},
		{"[s]\na = \"x\"\n", files.Unknown, Options{}, []files.Format{files.TOML}},
	} {
		text := io.NewSectionReader(strings.NewReader(c.text), 0, int64(len(c.text)))
		if got, err := formatsToTry(text, c.compared, c.o); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("formatsToTry(%q, %v, %+v) = %v, %v, want %v", c.text, c.compared, c.o, got, err, c.want)
		}
	}
}
