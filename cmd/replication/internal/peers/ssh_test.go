package peers

import (
	"os/exec"
	"testing"
)

func TestParseSSHTarget(t *testing.T) {
	for _, test := range []struct{ name, host, path string }{
		{"ada@desk:a:b.kv", "ada@desk", "a:b.kv"},
		{"ada@[::1]:notes.kv", "ada@::1", "notes.kv"},
		// These are refused.
		{name: "desk:"},
		{name: "[::1:notes.kv"},
		{name: "-v:notes.kv"},
		{name: "ada@-v:notes.kv"},
		{name: "my desk:notes.kv"},
	} {
		got, err := ParseSSHTarget(test.name)
		if got.Host != test.host || got.Path != test.path || (err != nil) != (test.host == "") {
			t.Errorf("ParseSSHTarget(%q) = %q, %q, %v, want %q, %q", test.name, got.Host, got.Path, err, test.host, test.path)
		}
	}
}

// The remote shell passes the path on as one word, and expands nothing but a leading tilde.
func TestPathSurvivesTheRemoteShell(t *testing.T) {
	for path, want := range map[string]string{
		"/srv/my notes.kv": "/srv/my notes.kv",
		"~/it's.kv":        "/home/ada/it's.kv",
		"-$HOME*.kv":       "./-$HOME*.kv",
	} {
		ssh := SSHTarget{Host: "desk", Path: path}.Command("receive")
		out, err := exec.Command("sh", "-c", `HOME=/home/ada; kvsh() { printf '%s|' "$@"; }; `+ssh[len(ssh)-1]).Output()
		if want := "-d|" + want + "|receive|"; string(out) != want || err != nil {
			t.Errorf("%s: kvsh got %q, %v, want %q", path, out, err, want)
		}
	}
}
