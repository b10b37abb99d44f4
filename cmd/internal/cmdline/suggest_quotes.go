package cmdline

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/repl/words"
)

// curlyQuotes are the quotes of word processors. They are ordinary letters for kvsh and sh.
const (
	curlyQuotes   = "“”„"
	noCurlyQuotes = `“ and ” are ordinary characters: use ' or " for quoting`
)

// mostQuoted is the longest text, in bytes, that a hint repeats.
const mostQuoted = 40

// SuggestQuotedKey adds a hint to the error about too many operands: all words together, as one key.
func SuggestQuotedKey(e *exit.Error, args []string) {
	if key := strings.Join(args, " "); len(key) <= mostQuoted {
		e.Hint = notice.Note("a key with spaces needs quotes", notice.Fix(len(args), key))
	}
}

// SuggestQuotedValue adds a hint to err, the error about the operands of set. More than two operands are most likely a value
// without quotes.
func SuggestQuotedValue(err error, args []string) error {
	var e *exit.Error
	if len(args) == 0 || !errors.As(err, &e) || SuggestForAssignment(e, args) ||
		len(args) < 3 || slices.ContainsFunc(args[1:], func(word string) bool { return strings.HasPrefix(word, "-") }) {
		return err
	}
	asInRedis := map[string][]string{"NX": {"--if-absent"}, "XX": {"--if-exists"}, "EX": {"--ttl", args[len(args)-1] + "s"}}
	if flag := asInRedis[strings.ToUpper(args[2])]; flag != nil && len(args) == 2+len(flag) {
		e.Hint = notice.Note("", notice.Fix(len(args), slices.Concat(args[:2], flag)...))
		return err
	}
	if value := strings.Join(args[1:], " "); strings.ContainsAny(args[0]+value, curlyQuotes) {
		e.Hint.Text = noCurlyQuotes
	} else if len(args[0])+len(value) <= mostQuoted {
		e.Hint = notice.Note("a key or value with spaces needs quotes; if the key is "+quote.Word(args[0]), notice.Fix(len(args), args[0], value))
	}
	return err
}

// NoteCurlyQuotes tells the user if a key or value begins or ends with a curly quote.
func NoteCurlyQuotes(s *session.Session, key string, value []byte) {
	if len(strings.Trim(key, curlyQuotes)) < len(key) || len(bytes.Trim(value, curlyQuotes)) < len(value) {
		s.Tell(notice.Tip(noCurlyQuotes))
	}
}

// SuggestForAssignment reports whether args are an assignment, and then adds the right operands to the error.
func SuggestForAssignment(e *exit.Error, args []string) bool {
	key, value, ok := assignment(args)
	if ok {
		e.Hint = notice.Note("a space separates KEY and VALUE", notice.Fix(len(args), key, value))
	}
	return ok
}

// assignment parses the words a=b or a = b, as in other languages, if they are short enough for a hint.
func assignment(args []string) (key, value string, ok bool) {
	key, value, ok = strings.Cut(args[0], "=")
	if len(args) > 2 && args[1] == "=" {
		key, value, ok = args[0], strings.Join(args[2:], " "), true
	} else if len(args) > 1 {
		return "", "", false
	}
	return key, value, ok && words.IsBare(key) && len(key)+len(value) <= mostQuoted
}
