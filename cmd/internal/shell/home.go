package shell

import (
	"slices"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/session"
	"kvsh/repl/words"
)

// expandHome replaces an unquoted ~ with the home directory in the paths of line, the translated words of c. Keys and
// values keep their ~, unless the line was copied from sh.
func (r *Runner) expandHome(s *session.Session, c words.Command, source string, line []string) []string {
	var expandable []string
	for _, w := range c.Words {
		if startsAtHome(source[w.Start:w.End]) || !w.Quoted && strings.HasPrefix(w.Text, "--") && strings.Contains(w.Text, "=~") {
			expandable = append(expandable, w.Text)
		}
	}
	if len(expandable) == 0 {
		return line
	}
	root, expanded := r.Tree(s, line), slices.Clone(line)
	for i, word := range line {
		if !slices.Contains(expandable, word) {
			continue
		}
		before, isPath := cmdline.Parse(root, line[:i]), false
		switch {
		case IsDotCommand(line):
			isPath = line[0] == ".open" || line[0] == ".read"
		case before.Flag != nil:
			isPath = cmdline.IsPathFlag(before.Flag)
		case before.Ended && strings.Contains(before.Command.Use, "CMD"):
			isPath = true
		case !before.Ended && cmdline.IsFlagOf(before.Command, word):
			if name, value, _ := strings.Cut(word, "="); cmdline.IsPathFlag(cmdline.FindFlag(before.Command, word)) {
				expanded[i] = name + "=" + withHome(s, value)
			}
		default:
			isPath = cmdline.IsPathOperand(before.Command, len(before.Operands))
		}
		if isPath || c.IsFromSh() && startsAtHome(word) {
			expanded[i] = withHome(s, word)
		}
	}
	return expanded
}

func startsAtHome(path string) bool { return path == "~" || strings.HasPrefix(path, "~/") }

func withHome(s *session.Session, path string) string {
	if home := s.Getenv("HOME"); home != "" && startsAtHome(path) {
		return home + path[1:]
	}
	return path
}
