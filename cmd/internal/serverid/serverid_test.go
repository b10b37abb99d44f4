package serverid

import (
	"crypto/sha256"
	"os"
	"testing"

	"kvsh/engine/disk/manifest"
)

// A database without a stored ID keeps the one that release 0.5.0 derived, or its snapshots
// would seem to be of another database.
func TestDerivedIDIgnoresTheMachine(t *testing.T) {
	want := sha256.Sum256([]byte(manifest.LocationOn("localhost", "app").String()))
	if got := Parse("", 0, "redis://localhost/app").ID; got != [16]byte(want[:]) {
		t.Errorf("the ID is %x, want %x", got, want[:16])
	}
}

// Only a loopback URL has a location that depends on the machine.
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
		if got := LocationOf("redis://" + hosts + "/app"); got != manifest.LocationOn(want, "app") {
			t.Errorf("LocationOf(%q) = %v, want the location on %q", hosts, got, want)
		}
	}
}
