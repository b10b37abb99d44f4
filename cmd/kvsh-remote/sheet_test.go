package main

import (
	"strings"
	"testing"

	"kvsh/scripts/redistest"
)

// A sheet revives no record in its own database, but adds that record to another on the same server.
func TestSheetKnowsItsDatabase(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	own, other := "redis://"+server.Addr()+"/own", "redis://"+server.Addr()+"/other"
	mustRunKvsh(t, "", own, "mset", "a", `{"name":"Ann"}`, "b", `{"name":"Bob"}`)
	mustRunKvsh(t, "", other, "set", "z", "{}")
	sheet := mustRunKvsh(t, "", own, "--readonly", "export", "--key", "id", "--format", "sheet")
	mustRunKvsh(t, "", own, "del", "b")

	for url, want := range map[string]string{
		own:   `{"name":"Anna"}`,
		other: `{"name":"Anna"} {"name":"Bob"} {}`,
	} {
		mustRunKvsh(t, strings.Replace(sheet, "Ann", "Anna", 1), url, "import", "--key", "id", "--on-conflict", "merge")
		keys := strings.Fields(mustRunKvsh(t, "", url, "list"))
		values := strings.Fields(mustRunKvsh(t, "", append([]string{url, "get"}, keys...)...))
		if got := strings.Join(values, " "); got != want {
			t.Errorf("after the merge, %s has %s, want %s", url, got, want)
		}
	}
}
