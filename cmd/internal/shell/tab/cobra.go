package tab

import (
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/session"
	"kvsh/format"

	"github.com/spf13/cobra"
)

// isCobraRequest reports whether the arguments of the process ask for completions in cobra's
// protocol, as nushell and carapace do:
//
//	__complete WORD…
//	__completeNoDesc WORD…
//
// The words have no quotes. The last word is the one to complete, and may be empty.
func isCobraRequest(args []string) bool {
	return len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd)
}

// answerCobra writes a line for each candidate, with its description after a tab, and then a colon
// and a cobra.ShellCompDirective. The protocol has no escapes, so a candidate is left out if it
// contains a tab or a line break, or is not valid UTF-8.
func answerCobra(ctx context.Context, s *session.Session, tree cmdline.Tree, args []string) {
	wantsDescriptions := args[0] == cobra.ShellCompRequestCmd
	before, word := args[1:], ""
	if n := len(before); n > 0 {
		before, word = before[:n-1], before[n-1]
	}
	flag := attachedFlag(s, tree, before, word)
	all, kind := candidatesOf(ctx, &s.Streams, tree, before, word)

	directive := cobra.ShellCompDirectiveNoFileComp
	needsExpansion := kind.IsPath() && session.StartsAtHome(word[len(flag):])
	if kind == cmdline.Path || needsExpansion {
		directive = cobra.ShellCompDirectiveDefault // The client completes files by itself.
	}

	for _, c := range all {
		if strings.ContainsAny(c.Text, "\t\n\r") || !utf8.ValidString(c.Text) {
			continue
		}
		if c.Partial {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		line := strings.TrimPrefix(c.Text, flag)
		if wantsDescriptions && c.Note != "" {
			line += "\t" + format.Safe(c.Note)
		}
		fmt.Fprintln(s.Data, line)
	}
	fmt.Fprintf(s.Data, ":%d\n", directive)
}

// attachedFlag returns the "--mode=" of a word such as --mode=json. Clients replace only the value,
// so that prefix must be removed from the candidates. It returns "" for any other word, including a
// key that only looks like a flag.
func attachedFlag(s *session.Session, tree cmdline.Tree, before []string, word string) string {
	name, _, hasValue := strings.Cut(word, "=")
	if !hasValue || !strings.HasPrefix(name, "-") {
		return ""
	}
	root := CompletionRoot(s, tree, s.Settings.BindTopLevel)
	line := cmdline.Parse(root, cmdline.TakeDatabase(&s.Settings, root, before))
	if line.Ended || line.Flag != nil {
		return ""
	}
	return name + "="
}
