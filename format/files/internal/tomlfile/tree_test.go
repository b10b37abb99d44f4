package tomlfile

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"kvsh/scripts/search"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// A file is accepted exactly if the library's decoder accepts it, and then has the same values.
func TestAgreesWithDecoder(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		accepted := 0
		const files = 1000
		for range files {
			file := randomFile(r)
			var want, got any
			wantErr := toml.Unmarshal([]byte(file), &want)
			root, err := parse([]byte(file))
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("parse(%q) = %v, but the decoder says %v", file, err, wantErr)
			}
			if err != nil {
				continue
			}
			accepted++
			text := root.appendJSON(nil)
			if err := json.Unmarshal(text, &got); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("parse(%q) = %s, %v, want %v", file, text, err, want)
			}
		}
		if accepted < files/10 || accepted > files*9/10 {
			t.Errorf("%d of %d files are valid, want a mix", accepted, files)
		}
	})
}

// randomFile returns a file with so few names that they often collide.
func randomFile(r *rand.Rand) string {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	key := func() string {
		parts := make([]string, 1+r.IntN(3))
		for i := range parts {
			parts[i] = pick("a", "b", `"\u0061"`, "'b'", `"a.b"`)
		}
		return strings.Join(parts, ".")
	}
	var value func() string
	value = func() string {
		switch r.IntN(8) {
		case 0:
			return "[" + value() + ", " + value() + "]"
		case 1:
			return "{" + key() + " = " + value() + ", " + key() + " = " + value() + "}"
		}
		return pick("[]", "{}", "true", `"x\ty"`, "2024-02-29", fmt.Sprint(r.IntN(1000)))
	}
	var file strings.Builder
	for range 2 + r.IntN(6) {
		file.WriteString(pick("["+key()+"]", "[["+key()+"]]", key()+" = "+value()) + "\n")
	}
	return file.String()
}

// Package unstable may change in any version of the library. This is what the tree relies on: the
// kinds and the order of the nodes, decoded strings, unchanged numbers and dates, and positions.
func TestUnstableParser(t *testing.T) {
	const file = "# note\n[a.'b']\n[[c]]\n\"\\u0064\".e = [ # note\n 0xF_F, 1.10, true, \"\\t\", {f = 07:32}]\n" +
		"g = [1979-05-27, 1979-05-27 07:32:00, 1979-05-27t07:32:00z]\nh = ?\n"
	const want = `Table(Key "a"@8, Key "b"@10)
ArrayTable(Key "c"@17)
KeyValue(Array(Integer "0xF_F"@44, Float "1.10"@51, Bool "true"@57, String "\t"@63, InlineTable(KeyValue(LocalTime "07:32"@74, Key "f"@70))), Key "d"@21, Key "e"@30)
KeyValue(Array(LocalDate "1979-05-27"@87, LocalDateTime "1979-05-27 07:32:00"@99, DateTime "1979-05-27t07:32:00z"@120), Key "g"@82)
error@146`
	var describe func(n *unstable.Node) string
	describe = func(n *unstable.Node) string {
		var children []string
		for c := n.Children(); c.Next(); {
			children = append(children, describe(c.Node()))
		}
		if children == nil {
			return fmt.Sprintf("%s %q@%d", n.Kind, n.Data, n.Raw.Offset)
		}
		return fmt.Sprintf("%s(%s)", n.Kind, strings.Join(children, ", "))
	}
	var parser unstable.Parser
	text, got := []byte(file), ""
	for parser.Reset(text); parser.NextExpression(); {
		got += describe(parser.Expression()) + "\n"
	}
	if bad, ok := parser.Error().(*unstable.ParserError); ok {
		got += fmt.Sprintf("error@%d", cap(text)-cap(bad.Highlight))
	}
	if got != want {
		t.Errorf("the parser returns\n%s\nwant\n%s", got, want)
	}
}
