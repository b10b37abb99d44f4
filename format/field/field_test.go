package field

import (
	"bytes"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"kvsh/scripts/search"
)

func TestFind(t *testing.T) {
	for _, c := range []struct{ value, name, want string }{
		{`{"a":1}`, "a", "1"},
		{`{"a":1,"a":2}`, "a", "2"},
		{`{"a":{"b":1},"a":{"c":2}}`, "a.b", ""},
		{`{"a":{"b":1},"z":{"b":3},"a":4}`, "a.b", ""},
		{`{"a":{"b":1}}`, "a.b", "1"},
		{`{"a.b":2,"a":{"b":1}}`, "a.b", "2"},
		{`{"a":{"b":1},"a.b":2}`, "a.b", "2"},
		{`{"deps":{"lodash.merge":{"v":1}}}`, "deps.lodash.merge.v", "1"},
		{`{"\u0061":"x\ny"}`, "a", "x\ny"},
		{`{"a\"b":"é"}`, `a"b`, "é"},
		{`{"id":9007199254740993}`, "id", "9007199254740993"},
		{`{"a":[{"b":7},{"b":8}]}`, "a.0.b", "7"},
		{`{"a":[{"b":7},{"b":8,"b":9},{"c":1}]}`, "a.b", "[7,9]"},
		{`{"a":[{"b":{"c":1}},5,{"b":{"c":"x"}}]}`, "a.b.c", `[1,"x"]`},
		{`{"a":[1,2]}`, "a", "[1,2]"},
		{`{"a":[1,2]}`, "a.1", "2"},
		{`{"a":null}`, "a", "null"},
		{`{}`, "a", ""},
		{` { "a" : [ ] , "b" : 1 } `, "b", "1"},
		{`{"a":1`, "a", "unreadable"},
		{`{"a":1}x`, "a", "unreadable"},
		{`{"a":01}`, "a", "unreadable"},
		{`{"a":1,}`, "a", "unreadable"},
		{`{"a": 1, "b": NaN}`, "a", "unreadable"},
		{`{'a': 1}`, "a", "unreadable"},
		{`{{a}}`, "a", ""},
		{"\ufeff" + `{"a":1}`, "a", "1"},
		{"\ufefftext", "value", "\ufefftext"},
		{`{"a.b":{"x":1},"a":{"b":{"c":2}}}`, "a.b.c", "2"},
		{`{"a.b":{"c":{"d":{"e":{"f":{"g":{"h":1}}}}}}}`, "a.b.c.d.e.f.g.h", "1"},
		{`{"d":{"x":{"y":1},"x.y":2}}`, `d."x.y"`, "2"},
		{`{"x":{"y":1}}`, `"x.y"`, ""},
		{`{"x.y":{"z":1}}`, `"x.y".z`, "1"},
		{`{"a":1,"\"a\"":2}`, `"a"`, "2"},
		{`{"a":[{"2024":5}]}`, "a.2024", "5"},
		{`[{"a":1},{"a":2}]`, "a", "[1,2]"},
		{`[5,6]`, "1", "6"},
		{`[5,6]`, "value", "[5,6]"},
		{`21.5`, "value", "21.5"},
		{`some text`, "value", "some text"},
		{`{"a":1`, "value", `{"a":1`},
		{`{"value":3}`, "value", "3"},
		{`"x"`, "value", "x"},
		{`{"key":3}`, ".key", "3"},
		{`{"key":3}`, "key", "K"},
		{``, "value", ""},
	} {
		v := NewSet("other", c.name, c.name).Find("K", []byte(c.value))[2]
		got := string(v.Text())
		if v.IsUnreadable() {
			got = "unreadable"
		}
		if got != c.want {
			t.Errorf("%s of %s = %q, want %q", c.name, c.value, got, c.want)
		}
	}
}

func TestFindWithSeveralRepeatedNames(t *testing.T) {
	for _, value := range []string{
		`{"a":1,"b":1,"a":2,"b":3}`,
		`{"a":[{"x":1},{"x":1},{"x":1}],"b":1,"a":2,"b":3}`,
	} {
		found := NewSet("a", "b", "a.x").Find("", []byte(value))
		if a, b := string(found[0].Raw), string(found[1].Raw); a != "2" || b != "3" || found[2].Kind != Missing {
			t.Errorf("a, b and a.x of %s = %q, %q and %q, want 2, 3 and nothing", value, a, b, found[2].Raw)
		}
	}
}

// TestLawSameAsJSON: a Set takes the objects that encoding/json takes, and finds the same fields.
func TestLawSameAsJSON(t *testing.T) {
	parts := []string{
		"{", "}", "[", "]", `"a"`, `"b"`, ":", ",", "1", "-0.5e3", "01", "true", "null", " ", `"\u00e9"`, `"\x"`, "\n", `{"a":1}`, `"a":`, `"a":1,`, "\x01", `"`, "\\",
		`"a long text, and its end"`, "\xff", `[{"b":2}]`,
	}
	set, learner := NewSet("a", "b.a", "a.b"), NewLearner()
	search.Rounds(t, 1500, func(t *testing.T, r *rand.Rand) {
		for range 100 {
			text := []byte(`{"a":`)
			for range r.IntN(8) {
				text = append(text, parts[r.IntN(len(parts))]...)
			}
			text = append(text, '}')
			var want map[string]json.RawMessage
			isObject := json.Unmarshal(text, &want) == nil
			if got := set.read(text); got != isObject {
				t.Fatalf("%q is an object: %v, want %v", text, got, isObject)
			}
			got := set.Find("", text)[0]
			if isObject && string(got.Raw) != string(want["a"]) {
				t.Fatalf("a of %q = %q, want %q", text, got.Raw, want["a"])
			}
			learned := 0
			learner.Each(text, func(i int, v Value) {
				if learner.Names()[i] == "a" {
					learned++
				}
			})
			if isObject && learned != 1 && got.Kind != Object {
				t.Fatalf("a Learner finds the field a of %q %d times", text, learned)
			}
		}
	})
}

// TestLawMembers: Members takes the texts that encoding/json takes for an object, and finds the same fields. Compact writes
// the same text.
func TestLawMembers(t *testing.T) {
	const bytesOfJSON = "{}[]\",:\\/ubfnrt0123456789.-+eE \t\r\n\x00\x1f\x7f\xe9\xff"
	search.Rounds(t, 300, func(t *testing.T, r *rand.Rand) {
		for range 100 {
			text := appendRandom(nil, r, 4)
			for range r.IntN(3) { // few of these changes leave it valid
				at := r.IntN(len(text))
				switch c := bytesOfJSON[r.IntN(len(bytesOfJSON))]; r.IntN(3) {
				case 0:
					text[at] = c
				case 1:
					text = slices.Insert(text, at, c)
				case 2:
					text = append(text[:at:at], text[r.IntN(at+1):]...)
				}
			}
			checkMembers(t, text)
		}
	})
}

// TestDepth: as many objects and lists may be in each other as in encoding/json.
func TestDepth(t *testing.T) {
	for _, parts := range [][3]string{{"[", "", "]"}, {"[", "1", "]"}, {`{"a":`, "{}", "}"}, {`{"a":`, "1", "}"}} {
		for depth := maxDepth - 3; depth < maxDepth+3; depth++ {
			text := `{"a":` + strings.Repeat(parts[0], depth) + parts[1] + strings.Repeat(parts[2], depth) + "}"
			checkMembers(t, []byte(text))
		}
	}
}

func checkMembers(t *testing.T, text []byte) {
	t.Helper()
	found := map[string]json.RawMessage{}
	ok := Members(text, func(quoted, value []byte) {
		var name string
		if err := json.Unmarshal(quoted, &name); err != nil {
			t.Fatalf("name %q of %.200q: %v", quoted, text, err)
		}
		found[name] = value
	})
	var want map[string]json.RawMessage
	if isObject := json.Unmarshal(text, &want) == nil && want != nil; ok != isObject || NewSet("a").read(text) != isObject {
		t.Fatalf("%.200q is an object: %v, want %v", text, ok, isObject)
	}
	if !ok {
		return
	}
	if !maps.EqualFunc(found, want, func(a, b json.RawMessage) bool { return string(a) == string(b) }) {
		t.Fatalf("the fields of %.200q are %q, want %q", text, found, want)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil || compact.String() != string(Compact(text)) {
		t.Fatalf("Compact(%.200q) = %.200q, want %.200q, %v", text, Compact(text), &compact, err)
	}
}

// appendRandom appends a random object, with up to depth others in it.
func appendRandom(dst []byte, r *rand.Rand, depth int) []byte {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	space := func() { dst = append(dst, pick("", "", "", " ", "\n\t", "\r\n")...) }
	name := func() {
		dst = append(dst, pick(`"a"`, `"b"`, `"\u0061"`, `""`, `"a long name, of which a reader sees eight bytes at once"`, `"é\\"`, `"\ud83d\ude00"`, `"\""`)...)
	}
	dst = append(dst, '{')
	for i := range r.IntN(4) {
		if i > 0 {
			dst = append(dst, ',')
		}
		space()
		name()
		space()
		dst = append(dst, ':')
		space()
		switch n := r.IntN(5); {
		case n == 0 && depth > 0:
			dst = appendRandom(dst, r, depth-1)
		case n == 1 && depth > 0:
			dst = append(appendRandom(append(dst, pick("[", "[1,", "[ null , ")...), r, depth-1), pick("]", ",[]]", " ]")...)
		case n == 2:
			name()
		default:
			dst = append(dst, pick("0", "-0", "12", "-1.50", "1e9", "2E-07", "9007199254740993", "true", "false", "null", "[]", "[ ]", "{ }")...)
		}
		space()
	}
	return append(dst, '}')
}

func TestCompare(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"1", "1.0", 0},
		{"2", "10", -1},
		{"-2", "-10", 1},
		{"9007199254740993", "9007199254740992", 1},
		{"0.1", "1e-1", 0},
		{"-9007199254740993", "-9007199254740992", -1},
		{"10000000000000000000001", "9000000000000000000000", 1},
		{"x", "5", 1},
		{"007", "5", 1},
		{"b", "a", 1},
		{"", "z", 1},
		{"null", "z", 1},
		{"[]", "1", 1},
		{`"7"`, "7.0", 0},
		{"0", "-0", 0},
		{"-0.0", "0e5", 0},
		{"03", "4", -1},
		{"0.10000000000000000001", "0.1", 0},
		{"0.10000000000000002", "0.1", 1},
		{"1e400", "2e400", -1},
		{"2026-03-01T10:00:00+02:00", "2026-03-01T09:00:00Z", -1},
		{"2026-03-01", "1e9", 1},
		{"2026-03-01", "0x", -1},
		{"[9,[1]]", "2", -1},
	} {
		a, b := NewSortKey(Parse([]byte(c.a)), Ascending), NewSortKey(Parse([]byte(c.b)), Ascending)
		got := a.Compare(&b, Ascending)
		if got < 0 != (c.want < 0) || got > 0 != (c.want > 0) {
			t.Errorf("%s is compared with %s: %d, want %d", c.a, c.b, got, c.want)
		}
	}
}

var sample = []byte(`{"status":"paid","total":46.23,"items":1,"customer":{"id":29261,"city":"Berlin","country":"DE"},"created":"2026-03-05T20:35:15Z","note":"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"}`)

func BenchmarkFind(b *testing.B) {
	s := NewSet("customer.city")
	b.SetBytes(int64(len(sample)))
	for b.Loop() {
		s.Find("", sample)
	}
}

func BenchmarkValid(b *testing.B) {
	b.SetBytes(int64(len(sample)))
	for b.Loop() {
		json.Valid(sample)
	}
}
