package cmdline

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/format/words"

	"github.com/spf13/cobra"
)

// sqlStatement matches the start of a SELECT, INSERT, UPDATE or DELETE. A SELECT must have a FROM,
// which tells it from the SELECT of Redis.
var sqlStatement = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)^\s*(select\s.*\bfrom\b|insert\s+(or\s+\w+\s+)?into\s|update\s+\S+\s+set\s|delete\s+from\s)`)
})

// sqlHint returns the hint for a statement that sqlStatement matches. For a SELECT, it also shows
// how to export the data to sqlite3. That would not help a statement that writes, which would
// change only the copy.
func sqlHint(statement string) notice.Notice {
	const noSQL = `kvsh has no SQL; "help queries" shows how to select keys and values`
	verb := strings.ToLower(strings.Fields(statement)[0])
	if verb == "update" {
		return notice.Hint("kvsh has no SQL; edit changes the fields of selected records, as in edit -w status=open --set owner=ada")
	}
	if verb != "select" {
		return notice.Hint(noSQL)
	}
	export := notice.Run("export", "--key", "key", "--format", "sql").WithRedirect("| sqlite3 copy.db")
	return notice.Note(noSQL, export.WithLabel("to query with SQL, export a table to sqlite3"))
}

const quoteCondition = `put the whole condition in double quotes, as in -w "n>5 and city='Rome'"`

// ExplainSQL improves the error for a line that could not be split into words. If the line is SQL,
// other quotes would not make it work, so ExplainSQL says that instead, which modifies err. Any
// other error is returned unchanged.
func ExplainSQL(err error) error {
	e, ok := errors.AsType[*words.SyntaxError](err)
	if !ok || !sqlStatement().MatchString(e.Line) {
		return err
	}
	e.Reason = "unknown command " + quote.Word(strings.Fields(e.Line)[0])
	return &exit.Error{Err: err, Hint: sqlHint(e.Line)}
}

// WithFormulaHint adds a hint to e, the error about surplus operands, if they seem to be the rest
// of an unquoted --where condition: the line has that flag, and an operand is "and" or "or".
func WithFormulaHint(e *exit.Error, c *cobra.Command, operands []string) *exit.Error {
	isJoiner := func(word string) bool { return strings.EqualFold(word, "and") || strings.EqualFold(word, "or") }
	if c.Flags().Changed("where") && slices.ContainsFunc(operands, isJoiner) {
		return e.WithHint(quoteCondition)
	}
	return e
}
