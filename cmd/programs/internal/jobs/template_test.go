package jobs

import (
	"strings"
	"testing"

	"kvsh/cmd/internal/query"
)

func TestQueuePrefix(t *testing.T) {
	for pattern, want := range map[string]string{"job:*": "job:", "job:1*": "job:", "a:b:*:c": "a:b:", "img/*.png": "", "https://*": ""} {
		if got := QueuePrefix(&query.Selector{Pattern: pattern}); got != want {
			t.Errorf("QueuePrefix(%q) = %q, want %q", pattern, got, want)
		}
	}
}

// The placeholder must be used, and only as data.
func TestTemplateCheck(t *testing.T) {
	for line, wantOK := range map[string]bool{
		"gzip {}":                     true,
		"sh -c script sh {}":          true,
		"sh script.sh {}":             true,
		"gzip":                        false,
		"./{} x":                      false,
		"sh -c {}":                    false,
		"nice /bin/sh -ec {}":         false,
		"bash -eo pipefail -c ./{}.x": false,
	} {
		template := Template{Words: strings.Fields(line), Placeholder: "{}"}
		if err := template.Check([]string{"sh", "bash"}); (err == nil) != wantOK {
			t.Errorf("Check(%q) = %v, want accepted = %v", line, err, wantOK)
		}
	}
}
