package tomlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// isAlike compares everything but numbers and times, which keep their spelling.
func isAlike(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		table, ok := got.(map[string]any)
		return ok && maps.EqualFunc(table, want, isAlike)
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, isAlike)
	case string, bool:
		return got == want
	}
	return true
}

// FuzzTOML compares the tree with the decoder of go-toml.
func FuzzTOML(f *testing.F) {
	f.Add([]byte("a.b = 1.10\n[t]\n\"k\" = \"x\\u00e9\" # c\n[[u.v]]\nw = [+1, 0xF, -0.0, 1e06, inf, {x = true}]\n"))
	f.Add([]byte("d = 2026-03-05T10:00:00Z\ne = 10:00\ns = '''\nx'''\nm = \"\"\"a\\\n b\"\"\"\n"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if !utf8.Valid(file) {
			return
		}
		var got, want map[string]any
		root, err := parse(file)
		wantErr := toml.Unmarshal(file, &want)
		if err != nil {
			bad, ok := errors.AsType[*unstable.ParserError](err)
			hasPosition := ok && cap(bad.Highlight) <= cap(file)
			if wantErr == nil || !hasPosition {
				t.Fatalf("parse(%q) = %v, and the decoder says %v", file, err, wantErr)
			}
			return
		}
		text := root.appendJSON(nil)
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if err := d.Decode(&got); err != nil || (wantErr == nil && !isAlike(got, want)) {
			t.Fatalf("parse(%q) = %s, %v, want %v", file, text, err, want)
		}
	})
}
