package words

import (
	"math/rand/v2"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestQuotedValueIsReadAsInSh(t *testing.T) {
	for _, src := range []string{
		`a='b c'`, `--set=note="it's"`, `-w city!=''`, `a='b;c' d='#e'`, `a=b='c d'`, "a='b\nc'", `'a b'c='d e'`,
	} {
		out, err := exec.Command("sh", "-c", `printf '%s\0' `+src).Output()
		if err != nil {
			t.Fatal(err)
		}
		want := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")

		commands, err := Split(nil, src, ScriptGrammar)
		if got := texts(commands); err != nil || len(got) != 1 || !slices.Equal(got[0], want) {
			t.Errorf("Split(%q) = %q, %v, want %q", src, got, err, want)
		}
	}
}

func TestQuotedValueMustEndItsWord(t *testing.T) {
	for _, src := range []string{`a='O''Brien'`, `x="1"&y="2"`, `href="a">`, `[a='b']`, `a='b`, `a=b'c'`} {
		if commands, err := Split(nil, src, ScriptGrammar); err == nil {
			t.Errorf("Split(%q) = %q, want an error", src, texts(commands))
		}
	}
}

// An = matters only where a line would otherwise have an error. So a line that is valid with an
// ordinary character in the place of each = has the same commands, words and offsets.
func TestLawEqualsSignChangesNoValidLine(t *testing.T) {
	pieces := []string{
		"a", "set", " ", " ", "=", "=", "'", "'", `"`, `"`, `='`, `="`, `\`, `\n`, "{", "}", "[", "]", `{"a":"=`, `"}`,
		":", ",", "1", ";", "#", "|", ">", "!", "&", "\n", "\r", "é",
	}
	hide := strings.NewReplacer("=", "_").Replace
	r := rand.New(rand.NewPCG(1, 2))
	compared := 0
	for range 200_000 {
		var line string
		for range 1 + r.IntN(12) {
			line += pieces[r.IntN(len(pieces))]
		}
		grammar := Grammar(r.IntN(2) == 0)
		want, err := Split(nil, hide(line), grammar)
		if err != nil || !strings.Contains(line, "=") {
			continue
		}
		compared++

		got, err := Split(nil, line, grammar)
		for i := range got {
			c := &got[i]
			c.Target, c.Comment, c.File.Text = hide(c.Target), hide(c.Comment), hide(c.File.Text)
			for j := range c.Words {
				c.Words[j].Text = hide(c.Words[j].Text)
			}
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("Split(%q) = %v, %v, want %v", line, got, err, want)
		}
	}
	if compared < 10_000 {
		t.Errorf("only %d lines were valid", compared)
	}
}

func TestReplaceKeepsQuotedValue(t *testing.T) {
	for _, c := range []struct{ typed, text, want string }{
		{`city='New`, "city=New York", `city='New York'`},
		{`city="N`, "city=Nice", `city="Nice"`},
		{`name='O`, "name=O'Brien", `name="O'Brien"`},
		{`'city=New`, "city=New York", `'city=New York'`},
		{`CITY='New`, "city=New York", `'city=New York'`},
	} {
		if got := Replace(c.typed, c.text, false); got != c.want {
			t.Errorf("Replace(%q, %q) = %s, want %s", c.typed, c.text, got, c.want)
		}
	}
}
