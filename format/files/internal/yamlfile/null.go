package yamlfile

import (
	"bytes"
	"regexp"
	"strings"

	"kvsh/format"
	"kvsh/format/files/internal/codec"

	"go.yaml.in/yaml/v3"
)

// writtenNullError refuses a feed in which a key is null or ~. The file is not cut off, but a
// program may print null for a value that it has failed to get.
func (c *yamlConverter) writtenNullError(key *yaml.Node) error {
	reason := "--delete refuses null for " + format.QuoteStart([]byte(key.Value)) + `; write "" if an empty value is meant`
	e := &codec.InputError{Name: c.Opt.Name, Line: int64(key.Line), Reason: reason}
	return codec.Suggest(e, emptyNullsSuggestion(c.mapRoot.Content[0].Column-1))
}

// emptyNullsSuggestion suggests replacing null by "" in the top-level fields, which are indented by
// so many spaces. A nested null stays, even in a list that is not indented.
func emptyNullsSuggestion(indent int) codec.Suggestion {
	const (
		name = `-*[^ #-]([^:]|:[^ ])*`
		null = `(null|Null|NULL|~)`
		end  = `([[:space:]]*$| +#)`
	)
	pattern := `^(` + strings.Repeat(" ", indent) + name + `: +)` + null + end
	suggestion := codec.Suggestion{
		Text:    "if each top-level null is an empty value",
		Convert: `sed -E 's/` + pattern + `/\1""\4/' < %s`,
		Flags:   []string{"--format", "yaml"},
	}
	return codec.WithEdit(suggestion, func(text []byte) (edited []byte) {
		nullField := regexp.MustCompile(pattern)
		for line := range bytes.Lines(text) {
			edited = append(edited, nullField.ReplaceAll(line, []byte(`$1""$4`))...)
		}
		return edited
	})
}
