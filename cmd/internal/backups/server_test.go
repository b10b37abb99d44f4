package backups

import (
	"os"
	"testing"

	"kvsh/engine/manifest"
)

// The location of a loopback URL depends on the machine, and that of any other URL does not.
func TestLocationOfURL(t *testing.T) {
	machine, _ := os.Hostname()
	for hosts, want := range map[string]string{
		"localhost":           machine + " localhost",
		"127.0.0.2:6379,db":   machine + " 127.0.0.2:6379,db",
		"[::1]:6379":          machine + " [::1]:6379",
		"[::1]":               machine + " [::1]",
		"db:6379":             "db:6379",
		"127.example.com:123": "127.example.com:123",
	} {
		if got := locationOfURL("redis://" + hosts + "/app"); got != manifest.LocationOn(want, "app") {
			t.Errorf("locationOfURL(%q) = %v, want the location on %q", hosts, got, want)
		}
	}
}
