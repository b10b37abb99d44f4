package replication

import "testing"

func TestDelAllCommandNamesTheDatabase(t *testing.T) {
	t.Chdir("/")
	for _, c := range []struct{ path, family, want string }{
		{"cache.kv", "", "kvsh -d /cache.kv del --all"},
		{"my cache", "a;b", "kvsh -d '/my cache' del --all --cf 'a;b'"},
		{"redis://app@host/cache", "db1", "kvsh -d redis://app@host/cache del --all --cf db1"},
		{"two\nlines", "", ""},
		{"mem:", "", ""},
	} {
		if got := delAllCommand(c.path, c.family); got != c.want {
			t.Errorf("delAllCommand(%q, %q) = %q, want %q", c.path, c.family, got, c.want)
		}
	}
}
