package field

import (
	"bytes"
	"strings"
	"testing"
)

func TestFindRounding(t *testing.T) {
	// X and Y are the same float64, and | separates values.
	ids := strings.NewReplacer("X", "932386786193547264", "Y", "932386786193547300")
	for _, c := range []struct{ before, after, want string }{
		{`{"id":X}`, `{"id":Y}`, "X Y"},
		{`X`, "Y\n", "X Y"},
		{`{"a":[{"id":-X}]}`, `{"a": [{"id": -Y}]}`, "-X -Y"},
		{`{"id":X}`, `{"renamed":Y}`, "X Y"},
		{`{"id":X}|1`, `1|{"id":Y}`, "X Y"},
		{`{"id":X,"id_str":"X"}`, `{"id":Y,"id_str":"X"}`, "X Y"},
		{`{"id":X,"other":Y}`, `{"id":Y}`, "X Y"},
		{`[X,Y]`, `[Y,Y]`, "X Y"},
		{`{"id":X,"score":NaN}`, `{"id":Y,"score":null}`, "X Y"},
		{`[-Infinity,X,Infinity]`, `[-Infinity,Y,Infinity]`, "X Y"},
		{`{"id":"X"}`, `{"id":Y}`, "X Y"},
		{`{"id":X}`, `{"id":"Y"}`, "X Y"},
		{"{}\n{\"id\":X}", "{}\n{\"id\":Y}", "X Y"},
		{`1234567890123456789`, `1234567890123456768`, "1234567890123456789 1234567890123456768"},
		{`1234567890123456789`, `1.2345678901234568e+18`, "1234567890123456789 1.2345678901234568e+18"},
		{`9007199254740993`, `9007199254740992`, "9007199254740993 9007199254740992"},

		{`19.989999999999998436`, `19.99`, ""},
		{`1.2345678901234567737e+25`, `1.2345678901234568e+25`, ""},
		{`1e999`, `1.7976931348623157e+308`, ""},
		{`1234567890123456789`, `1234567890123456790`, ""},
		{`9007199254740992`, `9007199254740993`, ""},
		{`[1.50,1e2,-0,100000000000000000000,Y]`, `[1.5,100,0,1e+20,9.323867861935473e+17]`, ""},
		{`{"id":X}`, `{"id":7}`, ""},
		{`{"id":X}`, `{"id":"X"}`, ""},
		{`{"id":"X"}`, `{"id":"Y"}`, ""},
		{`[X,Y]`, `[Y,X]`, ""},
		{`[X,Y]`, `[Y]`, ""},
		{`[X]`, `[X,Y]`, ""},
		{`{"a":X,"b":Y}`, `{"c":X,"d":Y}`, ""},
		{`{"X":1}`, `{"Y":1}`, ""},
		{`id "X`, `id "Y`, ""},
		{`{"id":X}`, ``, ""},
	} {
		values := func(text string) [][]byte { return bytes.Split([]byte(ids.Replace(text)), []byte("|")) }
		got := ""
		if r, ok := FindRounding(values(c.before), values(c.after)); ok {
			got = r.Old + " " + r.New
		}
		if want := ids.Replace(c.want); got != want {
			t.Errorf("FindRounding(%s, %s) = %q, want %q", c.before, c.after, got, want)
		}
	}
}

func TestFindRoundingAfterByteOrderMark(t *testing.T) {
	before := [][]byte{[]byte("\ufeff" + `{"id":12345678901234567891}`)}
	for after, want := range map[string]bool{
		`{"id":12345678901234567000}`:            true,
		"\ufeff" + `{"id":12345678901234567000}`: true,
		`{"id":12345678901234567891}`:            false,
	} {
		if _, got := FindRounding(before, [][]byte{[]byte(after)}); got != want {
			t.Errorf("FindRounding(%q, %q) = %v, want %v", before[0], after, got, want)
		}
	}
}
