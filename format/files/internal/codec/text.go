package codec

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	ByteOrderMark = "\xef\xbb\xbf"

	FaultOpenQuote = "a quote is still open at the end of the file"
)

// LineFeed is LF, for the functions of package bytes.
var LineFeed = []byte{'\n'}

// LazyRegexp returns a regular expression that is compiled on first use, so that it does not slow down startup.
func LazyRegexp(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// FirstContentLine returns the first line of text that is neither blank nor a comment, or nil.
func FirstContentLine(text []byte, commentMarks string) []byte {
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if len(line) > 0 && strings.IndexByte(commentMarks, line[0]) < 0 {
			return line
		}
	}
	return nil
}

// IsEscaped reports whether text ends in a backslash that is not itself escaped.
func IsEscaped(text []byte) bool {
	n := len(text) - len(bytes.TrimRight(text, `\`))
	return n%2 == 1
}

// These match the start of a path such as D:\temp or \\server\team whose backslashes are not escaped. A line of prose can
// end in "Plan B:", so \n counts only before a lower-case letter, and only if the path starts a value or has a second folder.
var (
	DrivePath   = LazyRegexp(`\b[A-Za-z]:(?:\\n[a-z]\w*)?\\[^\Wn]\w|(?:^|[\t,;"=:] ?)[A-Za-z]:\\n[a-z]`)
	networkPath = LazyRegexp(`[\t =]\\\\\w[\w.-]*\\(?:[^\Wn]\w|n[a-z])`)
)

// HasWindowsPath reports whether a record, before its escapes are decoded, seems to contain a Windows path. isEscapedListing is
// true if the input looks like the output of list -v, and has escapes that mean nothing else.
func HasWindowsPath(text []byte, isEscapedListing bool) bool {
	// The regular expression is too slow for every record. It cannot match without one of these strings.
	mayMatch := slices.ContainsFunc([]string{`:\`, "\t\\\\", ` \\`, `=\\`}, func(s string) bool { return bytes.Contains(text, []byte(s)) })
	// In a listing, the doubled backslash that seems to prove the escapes can itself be the start of a network path.
	return mayMatch && (networkPath().Match(text) || (!isEscapedListing && DrivePath().Match(text)))
}

// MarkupStart matches the start of an HTML or XML document.
var MarkupStart = LazyRegexp(`(?i)^\x{feff}?\s*<(?:!doctype|!--|\?xml|html|head|body|title|h1|div)`)
