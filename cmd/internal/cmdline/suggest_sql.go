package cmdline

import (
	"errors"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/format/words"

	"github.com/spf13/cobra"
)

// This file explains two habits from SQL that clash with kvsh's rules for quotes: a whole
// statement, and a --where condition that is not in quotes.

// isSQL reports whether the words of a line are one of the statements of SQL in respellings.
func isSQL(line []string) bool {
	verbs := []string{"select", "insert", "update", "delete"}
	kind, _ := lookUp(line)
	return kind == adviceRule && slices.Contains(verbs, strings.ToLower(line[0]))
}

const quoteCondition = `put the whole condition in double quotes, as in -w "n>5 and city='Rome'"`

// ExplainSQL improves the error for a line that could not be split into words. If the line is SQL,
// other quotes would not make it work, so ExplainSQL says that instead, which modifies err. Any
// other error is returned unchanged.
func ExplainSQL(err error) error {
	e, ok := errors.AsType[*words.SyntaxError](err)
	if !ok {
		return err
	}
	line := strings.Fields(e.Line)
	if !isSQL(line) {
		return err
	}

	_, advice := lookUp(line)
	e.Reason = "unknown command " + quote.Word(line[0])
	return &exit.Error{Err: err, Hint: notice.Hint(strings.Join(advice, " "))}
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
