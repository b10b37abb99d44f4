package syntax

import (
	"strings"
	"testing"
	"time"
)

func TestFormulaOrText(t *testing.T) {
	const refused = 0
	nested := func(depth int) string { return strings.Repeat("(", depth) + "a=1" + strings.Repeat(")", depth) }
	for arg, want := range map[string]int{ // the number of tests
		// Rule 1.
		"(msg=username or password is null)": 2,
		`(a="x" or b="y")`:                   2,
		"(a=O'Hara or b=')')":                2,
		"(a=two words)":                      refused,
		"(kg) weight=(x)":                    1,
		// Rule 2.
		"msg=username or password is null":               1,
		"title=Church and society in England, 1770-1970": 1,
		"a in x,y and b like 'z'":                        1,
		"a=null or b is null":                            1,
		// Rule 3.
		`a="x" or a is not null or a="y"`: refused,
		`a="x" or a like "%"`:             1,
		`a like "x" or a like "%"`:        refused,
		`a in ("x") or a in ("y")`:        refused,
		`a between "x" and "y"`:           1,
		// Rule 4.
		"a=x and b is null":                    2,
		"a!=x and (b is not null or c like y)": 3,
		"a=x or b=y":                           2,
		"a=1 or b is null":                     2,
		"a>-7d or b is null":                   2,
		"a='x' or b is null":                   2,
		`a="x" or b is null`:                   2,
		"a is null and b=x":                    2,
		`"a b"."c"=1 and(d in 1, 2)or e=OR`:    3,
		"a between 1 and 2 and b=1":            2,
		"a in (x,y) and b>5":                   2,
		"a like x% and b=y":                    2,
		"(a=x) or (b>8)":                       2,
		"a in [12] and b is null":              2,
		"(a=1 or b not in [-1.5])":             2,
		"a=[12] or b is null":                  1,
		// An error in the first test.
		"email > '' and phone is null": refused,
		`a <= "" or b like 'x'`:        refused,
		"a=[x and b like y]":           1,
		// Incomplete formulas.
		"a=1 and Death in Venice": 1,
		"a=1 and not b":           1,
		"a>0 and b!=x&&c":         refused,
		"a=1 and b=":              refused,
		`a like 'x\'`:             refused,
		// Limits.
		nested(maxDepth):                        1,
		nested(maxDepth + 1):                    refused,
		"a=1 or " + nested(100_000):             refused,
		strings.Repeat("a=1 or ", 9999) + "a=1": 10_000,
	} {
		_, tests, err := parseWhere(arg, time.Now())
		if err != nil {
			tests = nil
		}
		if len(tests) != want {
			t.Errorf("parseWhere(%.60q) = %d tests, %v; want %d", arg, len(tests), err, want)
		}
	}
}
