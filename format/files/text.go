package files

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	byteOrderMark = "\xef\xbb\xbf"

	faultOpenQuote = "a quote is still open at the end of the file"
)

var lineFeed = []byte{'\n'}

// lazyRegexp returns a regular expression that is compiled on first use, so that it does not slow down startup.
func lazyRegexp(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// firstContentLine returns the first line of text that is neither blank nor a comment, or nil.
func firstContentLine(text []byte, commentMarks string) []byte {
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if len(line) > 0 && strings.IndexByte(commentMarks, line[0]) < 0 {
			return line
		}
	}
	return nil
}

// isEscaped reports whether text ends in a backslash that is not itself escaped.
func isEscaped(text []byte) bool {
	n := len(text) - len(bytes.TrimRight(text, `\`))
	return n%2 == 1
}

// These match the start of a path such as D:\temp or \\server\team whose backslashes are not escaped. A line of prose can
// end in "Plan B:", so \n counts only before a lower-case letter, and only if the path starts a value or has a second folder.
var (
	drivePath   = lazyRegexp(`\b[A-Za-z]:(?:\\n[a-z]\w*)?\\[^\Wn]\w|(?:^|[\t,;"=:] ?)[A-Za-z]:\\n[a-z]`)
	networkPath = lazyRegexp(`[\t =]\\\\\w[\w.-]*\\(?:[^\Wn]\w|n[a-z])`)
)

// hasWindowsPath reports whether a record, before its escapes are decoded, seems to contain a Windows path. isEscapedListing is
// true if the input looks like the output of list -v, and has escapes that mean nothing else.
func hasWindowsPath(text []byte, isEscapedListing bool) bool {
	// The regular expression is too slow for every record. It cannot match without one of these strings.
	mayMatch := slices.ContainsFunc([]string{`:\`, "\t\\\\", ` \\`, `=\\`}, func(s string) bool { return bytes.Contains(text, []byte(s)) })
	// In a listing, the doubled backslash that seems to prove the escapes can itself be the start of a network path.
	return mayMatch && (networkPath().Match(text) || (!isEscapedListing && drivePath().Match(text)))
}

// markupStart matches the start of an HTML or XML document.
var markupStart = lazyRegexp(`(?i)^\x{feff}?\s*<(?:!doctype|!--|\?xml|html|head|body|title|h1|div)`)
