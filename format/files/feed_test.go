package files

import (
	"strings"
	"testing"
)

// An empty feed deletes every key, so an error response must never pass for one.
func TestEmptyFeedIsNoError(t *testing.T) {
	for input, want := range map[string]bool{
		`{"items":[]}`:                               true,
		`{"items":[],"total":0,"page":1}`:            true,
		`{"type":"FeatureCollection","features":[]}`: true,
		`{"items":[],"total":12}`:                    false,
		`{"items":[],"error":"rate limit"}`:          false,
		`{"items":[],"status":"maintenance"}`:        false,
		`{"errors":[]}`:                              false,
	} {
		m, err := NewImporter(strings.NewReader(input), ImportOptions{Format: JSON, Key: "id", IsFeed: true})
		if err == nil {
			for _, err = range m.Records() {
				if err == nil {
					t.Errorf("%s has a record", input)
				}
			}
		}
		if got := err == nil && m.MayBeEmpty; got != want {
			t.Errorf("%s: empty feed = %v (error: %v), want %v", input, got, err, want)
		}
	}
}
