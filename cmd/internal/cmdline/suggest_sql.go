package cmdline

import (
	"errors"
	"regexp"
	"strings"
	"sync"

	"kvsh/cmd/internal/quote"
	"kvsh/repl/words"
)

// sqlStatement matches the start of a query or a change in SQL. Redis has a SELECT too, but without FROM.
var sqlStatement = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)^\s*(select\s.*\bfrom\b|insert\s+(or\s+\w+\s+)?into\s|update\s+\S+\s+set\s|delete\s+from\s)`)
})

const noSQL = `kvsh has no SQL; "help queries" shows how to select keys and values`

// ExplainSQL corrects a syntax error in a line of SQL, which other quotes would not make work.
func ExplainSQL(err error) {
	if e, ok := errors.AsType[*words.SyntaxError](err); ok && sqlStatement().MatchString(e.Line) {
		e.Reason, e.Fixed, e.Hint = "unknown command "+quote.Word(strings.Fields(e.Line)[0]), "", noSQL
	}
}
