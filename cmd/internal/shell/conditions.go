package shell

import (
	"strings"

	"kvsh/format/words"
)

// appendArgs appends the texts of the words of c to args, for the command that c runs.
//
// The quotes of note="a b" are not part of its text, as in sh. But in a condition such as
// -w v="1.10", double quotes mean exactly this text, so there they are put back.
func appendArgs(args []string, c *words.Command) []string {
	first := len(args)
	args = c.Texts(args)
	for i, w := range c.Words {
		if w.Text == "--" {
			break
		}
		if w.InDoubleQuotes == 0 || i == 0 {
			continue
		}

		// A condition has no way to write a double quote within double quotes.
		at := len(w.Text) - w.InDoubleQuotes
		start, operand := w.Text[:at], w.Text[at:]
		if beginsCondition(c.Words[i-1].Text, start) && !strings.Contains(operand, `"`) {
			args[first+i] = start + `"` + operand + `"`
		}
	}
	return args
}

// beginsCondition reports whether start, the beginning of a word, is a part of a condition. previous
// is the word before it. The quotes of --where="v=1" enclose the whole condition, and do not count.
func beginsCondition(previous, start string) bool {
	for _, flag := range []string{"--where=", "-w=", "-w"} {
		if rest, hasFlag := strings.CutPrefix(start, flag); hasFlag {
			return rest != ""
		}
	}
	isShortFlags := strings.HasPrefix(previous, "-") && !strings.HasPrefix(previous, "--")
	return previous == "--where" || (isShortFlags && strings.HasSuffix(previous, "w"))
}
