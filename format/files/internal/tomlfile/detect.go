package tomlfile

import (
	"bytes"
	"encoding/json"

	"kvsh/format/files/internal/codec"
)

// Defines reports whether the complete lines of text are valid TOML that defines at least one name.
func Defines(text []byte) bool { return definesName(firstLines(text)) }

// firstLines returns as many complete lines as can be parsed without counting their items.
func firstLines(text []byte) []byte {
	text = text[:min(len(text), smallSize)]
	return text[:bytes.LastIndexByte(text, '\n')+1]
}

func definesName(text []byte) bool {
	root, err := parse(text)
	return err == nil && len(root.children) > 0
}

// StartsTableArray reports whether text begins with a header such as [[source]]. A line that is
// also JSON, such as [[1]], does not count. Nor does a text without an assignment, such as
// Python's [[NaN]].
func StartsTableArray(text []byte, _ *codec.Job) bool {
	line := codec.FirstContentLine(text, "#")
	mayBeHeader := bytes.HasPrefix(line, []byte("[[")) && len(line) <= smallSize
	isHeader := mayBeHeader && definesName(line) && !json.Valid(line)
	return isHeader && bytes.IndexByte(text, '=') >= 0
}

// Inspect reports whether an input is valid TOML and, if so, whether any value is in quotes or has
// a trailing comment. It consumes nothing. An input beyond the limits is judged by its first lines.
func Inspect(in *codec.Source) (isValid, hasQuotesOrComment bool, err error) {
	if err := in.Ensure(maxSize + 1); err != nil {
		return false, false, err
	}
	text := bytes.TrimPrefix(in.Window(), []byte(codec.ByteOrderMark))
	if exceededLimit(text) != "" {
		text = firstLines(text)
	}
	freeGarbage(len(text))       // the read buffers
	defer freeGarbage(len(text)) // the tree
	if !definesName(text) {
		return false, false, nil
	}
	return true, hasQuotedOrCommentedValue(text), nil
}

// hasQuotedOrCommentedValue is the second result of Inspect. Strings inside an array do not count,
// because they keep their quotes in JSON too.
func hasQuotedOrCommentedValue(text []byte) bool {
	var at position
	previous := byte('\n')
	for token := range tokens(text) {
		isQuoted := isQuote(token) && previous == '='
		isTrailingComment := token == '#' && at.inValue && previous != '\n'
		if isQuoted || isTrailingComment {
			return true
		}
		at.advance(token)
		previous = token
	}
	return false
}
