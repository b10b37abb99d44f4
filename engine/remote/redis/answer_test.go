package redis

import (
	"errors"
	"reflect"
	"regexp"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

func TestDecode(t *testing.T) {
	for _, c := range []struct{ answer, target, want any }{ // want is nil if the answer does not fit.
		{"a", new(string), new("a")},
		{nil, new(string), nil},
		{int64(7), new(int64), new(int64(7))},
		{"7", new(int64), nil},
		{int64(7), new(uint64), new(uint64(7))},
		{"7", new(engine.Rev), new(engine.Rev(7))},
		{nil, new(engine.Rev(7)), new(engine.Rev(0))},
		{[]any{}, new(engine.Rev), nil},
		{"1 2", new(engine.Stamp), new(engine.Stamp(1<<16 | 2))},
		{int64(1), new(engine.Stamp), nil},
		{nil, new([]any), nil},
		{[]any{"a", "b"}, new([]string), &[]string{"a", "b"}},
		{[]any{nil, "b"}, new([]string), nil},
		{"a", new([]string), nil},
		{[]any{"skipped", []any{"a"}, "extra"}, items{nil, items{new(string)}}, items{nil, items{new("a")}}},
		{[]any{"a"}, items{nil, nil}, nil},
		{[]any{nil, "b"}, items{new(string), new(string)}, nil},
		{"a", items{}, nil},
	} {
		err := decode(c.answer, c.target)
		if c.want == nil && !errors.Is(err, engine.ErrUnavailable) {
			t.Errorf("decode(%#v, %T) = %v, want ErrUnavailable", c.answer, c.target, err)
		}
		if c.want != nil && (err != nil || !reflect.DeepEqual(c.target, c.want)) {
			t.Errorf("decode(%#v, %T) = %v, or it stored the wrong value", c.answer, c.target, err)
		}
	}
}

// commitCommand passes every argument that commit.lua names.
func TestNamedArguments(t *testing.T) {
	command := new(backend).commitCommand(&store.Transaction{Contest: new(store.Contest)}, 0)
	if missing := regexp.MustCompile(`\$\w+`).FindAll(command[0].(*program).text, -1); missing != nil {
		t.Errorf("commit.lua uses %s, which commitCommand does not pass", missing)
	}
}
