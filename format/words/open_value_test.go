package words

import "testing"

func TestLeavesValueOpen(t *testing.T) {
	for src, want := range map[string]bool{
		`set k {"steps":"first`:    true,
		`set k {"a":"}`:            true,
		`set k {"a":"\"}`:          true,
		`set k {a: 1,`:             true,
		`set k [{"a":1},`:          true,
		`set k "say "hi"`:          true,
		"set k \"a\nsay \"hi\" to": true,
		`set k 'Anna's mum`:        true,
		`set k NAME="first`:        true,
		`set k {a: "x"}`:           false,
		`set k {"a":"{"} x`:        false,
		`set k "say "hi" to me"`:   false,
		`set k "a \" b" x`:         false,
		`set k "C:\dir\"`:          false,
		`set k 'O'Brien'`:          false,
		`set k O'Brien`:            false,
		`set k 5" from the '90s`:   false,
		`list --prefix='a b'`:      false,
		`lsit # 'a {`:              false,
		"":                         false,
	} {
		if got := LeavesValueOpen(src + "\n"); got != want {
			t.Errorf("LeavesValueOpen(%q) = %v, want %v", src, got, want)
		}
	}
}
