package store

import (
	"errors"
	"fmt"
	"testing"

	"kvsh/engine"
)

func TestParseAddress(t *testing.T) {
	for address, want := range map[string]string{
		"redis://a/app":                         " [a:1] app map[]",
		"redis://jo@a:2,b,[::1],[::2]:3/app/":   "jo [a:2 b:1 [::1]:1 [::2]:3] app map[]",
		"redis://j%40o@a/my%20app?acks=1&b=%20": "j@o [a:1] my app map[acks:[1] b:[ ]]",
		"redis://a/b/c":                         " [a:1] b/c map[]",
		"redis://a":                             "", "redis://a/": "", "redis:///app": "", "redis://a,/app": "", "redis://:1/app": "", "redis://a/%zz": "",
		"redis://a/app?none=1": "", "redis://a?acks=1": "", "redis://jo:secret@a/app": "", "redis://:@a/app": "",
	} {
		got := ""
		a, err := ParseAddress(address, "1", "acks", "b")
		if err == nil {
			got = fmt.Sprint(a.User, " ", a.Hosts, " ", a.Name, " ", a.Options)
		} else if !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("ParseAddress(%q) = %v, want an ErrInvalid", address, err)
		}
		if got != want {
			t.Errorf("ParseAddress(%q) = %q, %v, want %q", address, got, err, want)
		}
	}
}

func TestCutPassword(t *testing.T) {
	for address, want := range map[string][2]string{
		"redis://a:1,b:2/app":        {"redis://a:1,b:2/app", ""},
		"redis://jo@a/app":           {"redis://jo@a/app", ""},
		"redis://jo:s%2Fx@a/app?b=c": {"redis://jo@a/app?b=c", "s/x"},
		"redis://:a@b@c:1,d:2/app":   {"redis://c:1,d:2/app", "a@b"},
		"redis://:12/b?c=@h:1/app":   {"redis://h:1/app", "12/b?c="},
		"redis://jo:a/b@h/app":       {"redis://jo@h/app", "a/b"},
		"redis://:a,b/c@h/app":       {"redis://h/app", "a,b/c"},
		"redis://:pw@h/a@b":          {"redis://h/a@b", "pw"},
		"redis://j@x:a/b@h/app":      {"redis://j@x@h/app", "a/b"},
		"redis://h:1/a@b":            {"redis://h:1/a@b", ""},
		"redis://[::1]/a@b":          {"redis://[::1]/a@b", ""},
		"notes.kv":                   {"notes.kv", ""},
		"a@b:c/d.kv":                 {"a@b:c/d.kv", ""},
	} {
		if without, password := CutPassword(address); without != want[0] || password != want[1] {
			t.Errorf("CutPassword(%q) = %q, %q, want %q", address, without, password, want)
		}
	}
}
