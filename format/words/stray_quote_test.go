package words

import (
	"errors"
	"strings"
	"testing"
)

func TestStrayQuoteSuggestions(t *testing.T) {
	for typed, want := range map[string]string{
		`set name O'Brien`:      `set name "O'Brien"`,
		`set name 'O'Brien'`:    `set name "O'Brien"`,
		`set who 'Anna's mum'`:  `set who "Anna's mum"`,
		`set note don't forget`: `set note "don't forget"`,
		`get user:'a b'`:        `get 'user:a b'`,
		`set k a'b'c`:           "",

		"set k " + strings.Repeat("x", maxFixedLineBytes) + "'s": "",
	} {
		_, err := Split(nil, typed, ScriptGrammar)
		syntax, ok := errors.AsType[*SyntaxError](err)
		if !ok || syntax.Fixed != want {
			t.Errorf("Split(%q) = %+v, want a syntax error that suggests %q", typed, syntax, want)
		}
	}
}
