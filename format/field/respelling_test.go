package field

import "testing"

func TestFindRespelling(t *testing.T) {
	for _, tt := range []struct{ before, after, old, current string }{
		{"3.10\n", `3.1`, "3.10", "3.1"},
		{`12e3`, `12000.0`, "12e3", "12000.0"},
		{`-0`, `0`, "-0", "0"},
		{`0.00001`, `1e-05`, "0.00001", "1e-05"},
		{`100000000000000000000`, `1e+20`, "100000000000000000000", "1e+20"},
		{`1.00000000000000000001`, `1`, "1.00000000000000000001", "1"},
		{`{"v":5.0,"a":1}`, `{"a":2,"v":5}`, "5.0", "5"},
		{`[3.1,3.10]`, `[3.1,3.1]`, "3.10", "3.1"},
		{`[3.1,3.10]`, `[3.1]`, "", ""},
		{`[3.10]`, `[3.10,3.1]`, "", ""},
		{`{"a":1.0,"b":0}`, `{"a":2,"b":1}`, "", ""},
		{`{"a":"3.10"}`, `{"a":3.1}`, "", ""},
		{`9007199254740992`, `9007199254740993`, "", ""},
		{`3.10`, ``, "", ""},
	} {
		old, current, ok := FindRespelling([]byte(tt.before), []byte(tt.after))
		if old != tt.old || current != tt.current || ok != (tt.old != "") {
			t.Errorf("FindRespelling(%q, %q) = %q, %q, %v, want %q, %q", tt.before, tt.after, old, current, ok, tt.old, tt.current)
		}
	}
}
