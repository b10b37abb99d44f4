package jsonfile_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

// An empty feed deletes every key, so an error response must never pass for one.
func TestEmptyFeedIsNoError(t *testing.T) {
	for input, want := range map[string]bool{
		`{"items":[]}`:                                   true,
		`{"items":[],"total":0,"page":1}`:                true,
		`{"type":"FeatureCollection","features":[]}`:     true,
		`{"items":[],"total":12}`:                        false,
		`{"items":[],"error":"rate limit"}`:              false,
		`{"items":[],"status":"maintenance"}`:            false,
		`{"items":[],"error":{}}`:                        false,
		`{"items":[],"next":{"page":2}}`:                 false,
		`{"items":[],"success":false}`:                   false,
		`{"items":[],"name":"Timeout"}`:                  false,
		`{"items":[],"cursor":"x","total_pages":1}`:      true,
		`{"items":[],"incomplete_results":false}`:        true,
		`{"items":[],"more_info":{"page":1}}`:            true,
		`{"failed_jobs":[],"failures":{}}`:               true,
		`{GEO,"name":"a","bbox":[1],"crs":{"type":"b"}}`: true,
		`{GEO,"metadata":{"url":"x","status":200}}`:      true,
		`{GEO,"metadata":{"status":503}}`:                false,
		`{GEO,"metadata":{"count":3}}`:                   false,
		`{GEO,"metadata":{"query":{"error":"x"}}}`:       false,
		`{GEO,"message":"try later"}`:                    false,
		`{"type":"FeatureCollection","name":"a"}`:        false,
		`{"items":[],"page":9,"page_count":4}`:           false,
		`{GEO,"metadata":{"total_pages":4}}`:             false,
		`{GEO,"metadata":{"code":503}}`:                  false,
		`{GEO,"metadata":{"statusCode":"429"}}`:          false,
		`{GEO,"metadata":{"error":{"code":7}}}`:          false,
		`{GEO,"metadata":{"error":{},"code":200}}`:       true,
		`{GEO,"metadata":{"crs":{"code":4326}}}`:         true,
		`{GEO,"metadata":{"message":"no alerts"}}`:       true,
		`{"errors":[]}`:                                  false,
	} {
		input = strings.Replace(input, "GEO", `"type":"FeatureCollection","features":[]`, 1)
		m, err := files.NewImporter(strings.NewReader(input), files.ImportOptions{Format: files.JSON, Key: "id", IsFeed: true})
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

// A key from the wrapper would replace all records with the wrapper itself.
func TestNoKeyFromEmptyWrapper(t *testing.T) {
	for _, test := range []struct{ key, file, want string }{
		{"id", `{"page":{"id":"p1"},"incidents":[]}`, "jq .incidents %s"},
		{"id", `{"request_id":"r1","data":{"items":[ ]}}`, "jq .data.items %s"},
		{"id", `{"request_id":"r1","messages":[]}`, ""},
		{"id", `{"page":{"id":"p1"},"items":[{"id":1}]} {"page":{"id":"p2"},"items":[]}`, ""},
		{"", `{"id":"p1","incidents":[]}`, ""},
		{"id", `[{"order_id":1,"tags":[]}]`, "--key order_id"},
		{"id", `{"page":{"id":"p1"},"incidents":null}`, ""},
		{"id", `{"order_id":1,"tags":[]} {"order_id":2,"tags":["a"]}`, "--key order_id"},
		{"", `{"id":1,"tags":[]} {"id":2,"tags":[]}`, "--key id"},
	} {
		_, err := filetest.Imported(t, strings.NewReader(test.file), files.ImportOptions{Key: test.key, IsFeed: true})
		if got := filetest.Ways(err); err == nil || got != test.want {
			t.Errorf("import of %s = %v with %q, want %q", test.file, err, got, test.want)
		}
	}
}
