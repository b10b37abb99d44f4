package jsonfile

import (
	"bytes"
	"encoding/json"

	"kvsh/format/files/internal/codec"

	"github.com/tidwall/pretty"
)

// Files such as tsconfig.json have comments and trailing commas, which strict JSON forbids. Before
// such a file is read, pretty.Spec replaces them with spaces. The text keeps its length, so the
// positions in errors stay right.

// maxCommentedSize is the size limit of a file with comments, in bytes. A larger file is streamed,
// and must be strict JSON.
const maxCommentedSize = 2 << 20

// readWithComments is like read, but normally accepts comments and trailing commas. To remove them,
// it loads the whole file into the window, the buffered part of the input. If the file is too large
// or has an unterminated comment, it leaves the reason in m.whyStrict for a later syntax error.
func (m *jsonReader) readWithComments() error {
	// If the first value is strict JSON and more input may follow, stream the input as strict JSON.
	// A series of values may come from a slow pipe, so do not wait for all of it.
	isFirstValid := json.NewDecoder(bytes.NewReader(m.In.Window())).Decode(new(json.RawMessage)) == nil
	if isFirstValid && !m.In.EOF {
		return m.read()
	}

	if err := m.In.Ensure(maxCommentedSize + 1); err != nil {
		return err
	}
	if len(m.In.Window()) > maxCommentedSize {
		m.whyStrict = "only a file of up to 2 MiB may have comments and trailing commas"
		return m.read()
	}

	strict := pretty.Spec(m.In.Window())
	switch {
	case len(strict) != len(m.In.Window()):
		// Spec blanks an unterminated comment too, but then drops its last byte.
		m.whyStrict = "the file has a /* without a */"
	case !bytes.Equal(strict, m.In.Window()):
		copy(m.In.Window(), strict)
		m.Report.Assume("comments and trailing commas ignored")
		// jq and Python could not parse this file, so an error must not suggest them.
		return withoutConversions(m.read())
	}
	return m.read()
}

// StartsJSON reports whether text begins with an object or an array, possibly after comments. text
// must not be blank.
func StartsJSON(text []byte) bool {
	first := bytes.TrimLeft(text, " \t\r\n")[0]
	return first == '{' || first == '[' || (first == '/' && isCommentedJSON(text))
}

// jsonStart matches the start of an object with a field, or of an array of such objects.
var jsonStart = codec.LazyRegexp(`^\s*(?:\[\s*)?\{\s*"[^"]*"\s*:`)

// isCommentedJSON reports whether text, which may be only the start of a file, has JSON after its first comments.
func isCommentedJSON(text []byte) bool {
	strict := pretty.Spec(text)
	return jsonStart().Match(strict) || json.Valid(strict)
}

// isCommentOrTrailingComma reports whether the syntax error at text[at] seems to be caused by a
// comment or a trailing comma.
func isCommentOrTrailingComma(text []byte, at int) bool {
	followsComma := bytes.HasSuffix(bytes.TrimSpace(text[:at]), []byte{','})
	isClosing := text[at] == '}' || text[at] == ']'
	return text[at] == '/' || (followsComma && isClosing)
}
