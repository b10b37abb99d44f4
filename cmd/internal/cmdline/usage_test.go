package cmdline

import "testing"

// message returns the error about a line, or "" if the line is valid.
func message(line string) string {
	if err := execute(line); err != nil {
		return err.Error()
	}
	return ""
}

var emptyTests = []lineTest{
	{`stow k ""`, ""},
	{`stow "" v`, "stow: KEY is empty"},
	{`stow --if-value "" k v`, ""},
	{`stow --ttl "" k v`, "stow: --ttl is empty"},
	{`peek -d "" k`, "peek: --db is empty"},
	{`pairs a "" b ""`, ""},
	{`pairs a 1 "" 2`, "pairs: KEY is empty"},
	{`zap k ""`, "zap: KEY is empty"},
	{`zap --prefix ""`, "zap: PREFIX is empty"},
	{`hold k -- echo ""`, ""},
	{`hold "" -- echo`, "hold: KEY is empty"},
	{`box seal ""`, "box seal: FILE is empty"},
}

func TestCheckNotEmpty(t *testing.T) { checkLines(t, "execute", emptyTests, message) }

var operandTests = []lineTest{
	{"stow k", "stow: VALUE is missing"},
	{"stow k v w", `stow: unexpected argument "w"`},
	{"bump k", ""},
	{"bump k -1", ""},
	{"zap", "zap: KEY is missing"},
	{"zap a b c", ""},
	{"hold k", "hold: -- CMD is missing"},
	{"hold -- ls", "hold: KEY is missing"},
	{"hold k -- ls a b", ""},
	{"hold -- -k -- ls", ""},
	{"await k", ""},
	{"await k --", "await: -- CMD is missing"},
	{"box ls x", `box ls: unexpected argument "x"`},
	{"box", "box: a command is missing"},
}

func TestOperandChecks(t *testing.T) { checkLines(t, "execute", operandTests, message) }
