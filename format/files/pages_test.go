package files

import (
	"slices"
	"strings"
	"testing"
)

func TestIncompleteResponse(t *testing.T) {
	// The value is the field that the warning names, or "" for a complete response. In the key, R stands for two records.
	for input, want := range map[string]string{
		`{"count":2,"next":null,"previous":"?page=1",R}`:          "",
		`{"has_more":false,"errors":[ ],"error":{},"failed":0,R}`: "",
		`{"next_update":"06:00","crs":{"type":"name"},R}`:         "",
		`{"count":4,"next":"?page=2",R} {"count":4,R}`:            "",
		`{"nextSyncToken":"x","error":"OK",R}`:                    "",
		`{"failures":[{"id":1}]}`:                                 "",
		`{"count":4,"next":"?page=2",R}`:                          "next",
		`{"next":null,R} {"next":"?page=3",R}`:                    "next",
		`{R,"has_more":true}`:                                     "has_more",
		`{R,"nextPageToken":"x"}`:                                 "nextPageToken",
		`{R,"@odata.nextLink":"x"}`:                               "@odata.nextLink",
		`{R,"exceededTransferLimit":true}`:                        "exceededTransferLimit",
		`{R,"links":{"next":{"href":"x"}}}`:                       "links.next",
		`{"data":{R,"pageInfo":{"hasNextPage":true}}}`:            "data.pageInfo.hasNextPage",
		`{R,"meta":{"count":2,"total":3}}`:                        "meta.total",
		`{R,"timed_out":true}`:                                    "timed_out",
		`{R,"error":"shard failed"} {R}`:                          "error",
		`{"data":null,"errors":[{"id":"e1"}]}`:                    "errors",
	} {
		text := strings.ReplaceAll(input, "R", `"items":[{"id":1},{"id":2}]`)
		m, err := NewImporter(strings.NewReader(text), ImportOptions{Format: JSON, Key: "id"})
		if err != nil {
			t.Fatal(err)
		}
		for _, err := range m.Records() {
			if err != nil {
				t.Fatalf("%s: %v", input, err)
			}
		}
		alerts := slices.DeleteFunc(slices.Clone(m.Warnings), m.IsExpected)
		got := ""
		if len(alerts) > 0 {
			got = strings.Split(alerts[0], `"`)[1]
		}
		if got != want {
			t.Errorf("%s: warnings %q, want one about the field %q", input, alerts, want)
		}
	}
}
