package tomlfile

import (
	"bytes"
	"encoding/json"

	"kvsh/format/files/internal/codec"
)

// TOML is hard to detect, because it resembles other formats: [server] may begin an INI file, [[1]]
// is also JSON, and a=1 is also a .env file. The functions in this file help package files decide,
// by parsing the text or a part of it.

// Defines reports whether text, which may be only the start of a file, is valid TOML that defines
// at least one name. It judges only the lines that firstLines returns.
func Defines(text []byte) bool { return definesName(firstLines(text)) }

// firstLines returns the complete lines within the first smallSize bytes of text. They are short
// enough to be parsed without checking the memory limits in limits.go.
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

// Inspect reports whether an input that was detected as INI is also valid TOML. If so,
// hasQuotesOrComment reports whether any value is in quotes or has a trailing comment, which INI
// would keep and TOML would remove.
//
// Inspect consumes nothing. An input beyond the limits for TOML is judged by its first lines.
func Inspect(in *codec.Source) (isValid, hasQuotesOrComment bool, err error) {
	if err := in.Ensure(maxSize + 1); err != nil {
		return false, false, err
	}
	text := bytes.TrimPrefix(in.Window(), []byte(codec.ByteOrderMark))
	if exceededLimit(text) != "" {
		text = firstLines(text)
	}

	// Release the outgrown read buffers before parsing, and the parse tree afterward.
	freeGarbage(len(text))
	defer freeGarbage(len(text))
	if !definesName(text) {
		return false, false, nil
	}
	return true, hasQuotedOrCommentedValue(text), nil
}

// hasQuotedOrCommentedValue reports whether valid TOML assigns a quoted string, or has a comment
// after a value. The elements of an array do not count as quoted, because they keep their quotes
// when TOML is converted to JSON.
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
