package dbpath

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"kvsh/cmd/internal/message/exit"
)

func TestStatusOfNoDatabase(t *testing.T) {
	err := fmt.Errorf("get: %w", NoDatabase("x.kv"))
	if got := exit.Status(err); got != 3 {
		t.Errorf("Status(%v) = %d, want 3", err, got)
	}
}

func TestIsSSHTarget(t *testing.T) {
	for name, want := range map[string]bool{
		"desk:notes.kv": true, "ada@desk:/srv/a:b.kv": true, "[::1]:notes.kv": true,
		"notes.kv": false, "./a:b.kv": false, ":notes.kv": false, ":memory:": false, "redis://desk/0": false,
	} {
		if got := IsSSHTarget(name); got != want {
			t.Errorf("IsSSHTarget(%q) = %v, want %v", name, got, want)
		}
	}
}

func TestIsSameDatabase(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Symlink(".", "here"), os.Symlink("new.kv", "dangling.kv")); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		a, b string
		want bool
	}{
		{"new.kv", "./new.kv/", true},
		{"new.kv", "here/new.kv", true},
		{"new.kv", "here/dangling.kv", true},
		{"new.kv", "other.kv", false},
		{"redis://localhost/app", "rediss://ada@127.0.0.1:6379/app/?acks=1", true},
		{"redis://[::1]/app", "redis://LOCALHOST/app", true},
		{"etcd://a,b/app", "etcd://b:2379/app", true},
		{"redis://a/app", "redis://a/other", false},
		{"redis://prod/app", "redis://staging/app", false},
		{"redis://a/app", "redis://a:6380/app", false},
		{"redis://a/app", "a/app", false},
	} {
		if got := IsSameDatabase(test.a, test.b); got != test.want {
			t.Errorf("IsSameDatabase(%q, %q) = %v, want %v", test.a, test.b, got, test.want)
		}
	}
}
