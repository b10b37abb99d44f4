package tab

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/completions"
	"kvsh/repl"

	"github.com/spf13/cobra"
)

// When the user presses Tab in bash, zsh or fish, a script from package completions runs kvsh with
// the line so far. AnswerCompletion splits that line by the rules of the shell, findAnswer searches
// for candidates within a time limit, and a function for each shell prints them. For example:
//
//	$ kvsh __tab fish 'kvsh a.kv get u'
//	words
//	user:<TAB>2 keys
//	users

// tabWord is the first argument with which the scripts in completions ask what completes a line:
//
//	__tab bash LINE WORD TYPE COLUMNS
//	__tab zsh LINE [DB]
//	__tab fish LINE
//
// LINE is the text up to the cursor. DB is the word after a KVSH_DB= before the command. For the
// other arguments, see bashRequest.
//
// The first line of the answer is a tabHeader. Each further line is a candidate, which for zsh and
// fish may have a note after a tab. If a candidate ends with one of : / . then more can follow in
// the same word.
const tabWord = "__tab"

// A tabHeader tells a completion script how to treat the candidates.
type tabHeader string

const (
	headerWords  tabHeader = "words"  // The candidates continue the word.
	headerInside tabHeader = "inside" // They contain the word, but do not begin with it.
	headerFiles  tabHeader = "files"  // There are none, and the shell completes a file by itself.
	headerLevel  tabHeader = "level"  // The only candidate is partial, so bash must add no space.
)

// A tabAnswer is the answer to a completion script, before it is written in the form for its shell.
type tabAnswer struct {
	header     tabHeader
	candidates []repl.Candidate
}

// These limit how long Tab in another shell waits for an answer, unless KVSH_TAB_TIME is set.
const (
	tabPatience       = 100 * time.Millisecond
	serverTabPatience = 500 * time.Millisecond // This includes the time to connect.
)

// tabTimeLimit returns how long Tab waits for a database. db is empty if the line names none.
func tabTimeLimit(s *terminal.Streams, db string) time.Duration {
	if d, err := times.ParseDuration(s.Getenv("KVSH_TAB_TIME")); err == nil {
		return d
	}
	if dbpath.IsURL(cmp.Or(db, s.Getenv("KVSH_DB"))) {
		return serverTabPatience
	}
	return tabPatience
}

// AnswerCompletion answers a request of a completion script, and reports whether args was such a
// request. It writes nothing to the database, takes no lock, and reports no error of the database.
// It abandons a search that takes longer than tabTimeLimit.
func AnswerCompletion(
	ctx context.Context, s *session.Session, args []string, tree cmdline.Tree,
) (asked bool, err error) {
	if isCobraRequest(args) {
		answerCobra(ctx, s, tree, args)
		return true, nil
	}
	if len(args) < 3 || args[0] != tabWord {
		return false, nil
	}

	shell, typed, shellArgs := args[1], args[2], args[3:]
	line := completions.Split(shell, typed, s.Getenv)
	if shell == "zsh" && len(shellArgs) > 0 {
		assignDatabase(&s.Streams, shellArgs[0])
	}
	answer := findAnswer(ctx, &s.Streams, tree, &line, shell)

	switch shell {
	case "bash":
		return true, answerBash(ctx, s, tree, &line, answer, shellArgs)
	case "zsh":
		writeZsh(s.Data, &line, answer)
	case "fish":
		writeTabSeparated(s.Data, answer)
	default:
		return true, exit.Usagef("unknown shell %s", quote.Word(shell))
	}
	return true, nil
}

// findAnswer returns the completions of the last word of a line.
func findAnswer(
	ctx context.Context, s *terminal.Streams, tree cmdline.Tree, line *completions.Line, shell string,
) tabAnswer {
	if line.File {
		return tabAnswer{header: headerFiles}
	}
	if !line.Known || len(line.Words) == 0 {
		// Only the shell could expand the word, or it is the name of the program. Offer nothing.
		return tabAnswer{header: headerWords}
	}
	candidates, kind := candidatesOf(ctx, s, tree, line.Words[1:], line.Word)

	// zsh and fish drop a path in which ~ or a variable was expanded, because it does not continue
	// the typed word.
	isExpanded := session.StartsAtHome(line.Raw) || strings.Contains(line.Raw, "$")
	wouldBeDropped := kind.IsPath() && isExpanded && shell != "bash"
	if kind == cmdline.Path || wouldBeDropped {
		return tabAnswer{header: headerFiles}
	}

	matchesInside := len(candidates) > 0 && !strings.HasPrefix(candidates[0].Text, line.Word)
	if kind.IsKey() && matchesInside {
		return tabAnswer{header: headerInside, candidates: candidates}
	}
	return tabAnswer{header: headerWords, candidates: candidates}
}

// writeZsh writes an answer for zsh. Within quotes, zsh misquotes bytes that are not UTF-8, so such
// candidates are left out there.
func writeZsh(w io.Writer, line *completions.Line, answer tabAnswer) {
	if line.Open() {
		isInvalid := func(c repl.Candidate) bool { return !utf8.ValidString(c.Text) }
		answer.candidates = slices.DeleteFunc(answer.candidates, isInvalid)
	}
	writeTabSeparated(w, answer)
}

// writeTabSeparated writes an answer in the form that zsh and fish read. It leaves out a candidate
// that contains a separator, because the shell would cut it there.
func writeTabSeparated(w io.Writer, answer tabAnswer) {
	fmt.Fprintln(w, answer.header)
	for _, c := range answer.candidates {
		if strings.ContainsAny(c.Text, "\t\n\r") {
			continue
		}
		text := c.Text
		if c.Note != "" {
			text += "\t" + c.Note
		}
		fmt.Fprintln(w, text)
	}
}

// assignDatabase overrides KVSH_DB in s with typed, the word that follows KVSH_DB= on a line of
// zsh. If only zsh could expand the word, it is used as it is. It then names no database, which is
// better than offering the keys of the wrong one.
func assignDatabase(s *terminal.Streams, typed string) {
	db := typed
	line := completions.Split("zsh", typed, s.Getenv)
	if line.Raw == typed {
		db = line.Word
	}

	lookupEnv := s.LookupEnv
	s.LookupEnv = func(name string) (string, bool) {
		if name == "KVSH_DB" {
			return db, db != ""
		}
		return lookupEnv(name)
	}
}

// candidatesOf returns the candidates for a word, and the kind of that word. before are the words
// between the name of the program and the word. After the time limit, it returns nothing.
func candidatesOf(
	ctx context.Context, s *terminal.Streams, tree cmdline.Tree, before []string, word string,
) ([]repl.Candidate, cmdline.Kind) {
	// The search gets a session of its own, because it may outlive this call: opening a database
	// can take long, and nobody waits for that after the time limit.
	silent := terminal.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, LookupEnv: s.LookupEnv}
	own := session.NewSession(silent)
	root := CompletionRoot(own, tree, own.Settings.BindTopLevel)
	mayBeDatabase := mayPrecedeDatabase(root, before)
	before = cmdline.TakeDatabase(&own.Settings, root, before)

	db := cmp.Or(cmdline.Parse(root, before).Values["db"], own.Settings.DB)
	timeLimit := tabTimeLimit(s, db)
	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	own.Settings.ReadOnly = true
	// A scan of keys gets only a part of the time, so that its partial result arrives before the
	// limit.
	own.Settings.TabTime = timeLimit * 2 / 5

	type result struct {
		candidates []repl.Candidate
		kind       cmdline.Kind
	}
	results := make(chan result, 1)
	go func() {
		candidates, kind := findCandidates(ctx, own, root, before, word, mayBeDatabase)
		results <- result{candidates, kind}
		_ = own.Close() // The session has only read.
	}()

	select {
	case found := <-results:
		return found.candidates, found.kind
	case <-ctx.Done():
		return nil, cmdline.Word
	}
}

// mayPrecedeDatabase reports whether the word after words could be the database argument. That is
// so if words has only flags, each with its value, and none of them is --db.
func mayPrecedeDatabase(root *cobra.Command, words []string) bool {
	l := cmdline.Parse(root, words)
	hasOnlyFlags := l.Command == root && len(l.Operands) == 0
	return hasOnlyFlags && l.Flag == nil && l.Values["db"] == ""
}

// findCandidates is candidatesOf without the time limit.
func findCandidates(
	ctx context.Context, s *session.Session, root *cobra.Command, before []string, word string, mayBeDatabase bool,
) ([]repl.Candidate, cmdline.Kind) {
	find, kind := completeWord(s, root, before, word)
	if mayBeDatabase && !strings.HasPrefix(word, "-") {
		// A database may come before the command.
		if strings.Contains(word, "/") {
			return nil, cmdline.Path
		}
		find = withDatabases(find, word)
	}
	if find == nil || kind == cmdline.Path {
		return nil, kind
	}

	// An argument of a process cannot contain a NUL.
	hasNUL := func(c repl.Candidate) bool { return strings.Contains(c.Text, "\x00") }
	candidates := tabCandidates(find(ctx), word)
	return slices.DeleteFunc(candidates, hasNUL), kind
}

// withDatabases extends a lookup of commands, which may be nil, with the databases whose paths
// begin with word. It adds other directories only if no command matches, so that a directory never
// keeps Tab from completing a command.
func withDatabases(commands lookup, word string) lookup {
	files := completeFiles(word, ".kv", backups.Suffix, backups.EncryptedSuffix)
	return func(ctx context.Context) (found repl.Completion) {
		if commands != nil {
			found.Candidates = commands(ctx).Candidates
		}

		offersFolders := len(found.Candidates) == 0
		for _, c := range files(ctx).Candidates {
			text := strings.TrimSuffix(c.Text, "/")
			if session.NamesDatabase(text) {
				found.Candidates = append(found.Candidates, repl.Candidate{Text: text, Note: "database"})
			} else if c.Partial && offersFolders {
				found.Candidates = append(found.Candidates, c)
			}
		}
		return found
	}
}

// tabCandidates returns the candidates for bash, zsh or fish. Those shells insert the common prefix
// of the candidates that they get, which may be too long if the list was cut short. In that case,
// tabCandidates appends the greatest match, up to its next separator, to limit that prefix.
func tabCandidates(found repl.Completion, word string) []repl.Candidate {
	shown := found.Candidates
	rest, continuesWord := strings.CutPrefix(found.Greatest, word)
	if found.Greatest == "" || !continuesWord {
		return shown
	}

	greatest := repl.Candidate{Text: found.Greatest}
	if i := strings.IndexAny(rest, query.Separators); i >= 0 {
		greatest = repl.Candidate{Text: word + rest[:i+1], Partial: true}
	}
	isShown := len(shown) > 0 && shown[len(shown)-1].Text == greatest.Text
	if isShown {
		return shown
	}
	return append(shown[:min(len(shown), completionLimit-1)], greatest)
}
