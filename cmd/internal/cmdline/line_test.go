package cmdline

import (
	"fmt"
	"testing"
)

// A lineTest is a line and the result that a test expects.
type lineTest struct{ line, want string }

func checkLines(t *testing.T, function string, tests []lineTest, result func(line string) string) {
	t.Helper()
	register(t, asWritten)
	for _, tt := range tests {
		if got := result(tt.line); got != tt.want {
			t.Errorf("%s(%s) = %q, want %q", function, tt.line, got, tt.want)
		}
	}
}

// describe returns the command of a line, a letter for the role of each word, the operands and the values of the flags.
func describe(l Line) string {
	letters := map[role]string{AsOperand: "o", AsCommand: "c", AsFlag: "f", AsValue: "v", AsEnd: "e"}
	text := l.Command.Name() + " "
	for _, r := range l.Roles {
		text += letters[r]
	}
	text += fmt.Sprint(" ", l.Operands, " ", l.Values)
	if l.Flag != nil {
		text += " awaits " + l.Flag.Name
	}
	return text
}

var parseTests = []lineTest{
	{"unknown k", "kvsh oo [unknown k] map[]"},
	{"st k v", "stow coo [k v] map[]"},
	{"box seal ls", "seal cco [ls] map[]"},
	{"peek stow", "peek co [stow] map[]"},
	{"-d zap peek k", "peek fvco [k] map[db:zap]"},
	{"-qda.kv peek k", "peek fco [k] map[db:a.kv]"},
	{"stow k --ttl=5m v", "stow cofo [k v] map[ttl:5m]"},
	{"stow --quiet=false k", "stow cfo [k] map[]"},
	{"stow k --ttl", "stow cof [k] map[] awaits ttl"},
	{"stow --bogus k -x", "stow cfoo [k -x] map[]"},
	{"hold k -- ls -q", "hold coeoo [k ls -q] map[]"},
}

func TestParse(t *testing.T) {
	checkLines(t, "Parse", parseTests, func(line string) string { return describe(Parse(newRoot(), split(line))) })
}
