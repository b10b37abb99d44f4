package syntax

import (
	"strings"

	"kvsh/format/field"
)

// An operand may be in single or double quotes. As in SQL, two single quotes within single quotes
// stand for one. Double quotes have no escapes.

// unquote removes the white space and the quotes around an operand. Quotes that do not enclose the
// whole operand, as in 'a'b, are part of its text.
func unquote(text string) (string, field.Quoting) {
	text = strings.TrimSpace(text)
	isQuoted := text != "" && quotedLength(text) == len(text)
	if !isQuoted {
		return text, field.Bare
	}

	inside := text[1 : len(text)-1]
	if text[0] == '"' {
		return inside, field.DoubleQuoted
	}
	return strings.ReplaceAll(inside, "''", "'"), field.SingleQuoted
}

func startsWithQuote(text string) bool { return text != "" && (text[0] == '"' || text[0] == '\'') }

// quotedLength returns the length of the quoted operand with which text begins, including its
// quotes. It returns 0 if text does not begin with a quote, or if that quote is never closed.
func quotedLength(text string) int {
	if !startsWithQuote(text) {
		return 0
	}
	mark := text[0]
	for i := 1; i < len(text); i++ {
		if text[i] != mark {
			continue
		}
		isEscape := strings.HasPrefix(text[i:], "''")
		if !isEscape {
			return i + 1
		}
		i++
	}
	return 0
}

// splitList splits a list at the commas that are not within a quoted item.
func splitList(list string) (items []string) {
	for {
		list = strings.TrimSpace(list)
		quoted := quotedLength(list)
		unquoted, rest, hasComma := strings.Cut(list[quoted:], ",")
		items = append(items, list[:quoted+len(unquoted)])
		if !hasComma {
			return items
		}
		list = rest
	}
}
