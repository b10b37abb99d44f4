package codec

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	// ByteOrderMark is U+FEFF in UTF-8.
	ByteOrderMark = "\xef\xbb\xbf"

	// FaultOpenQuote is the InputError.Reason for a quoted text that never ends.
	FaultOpenQuote = "a quote is still open at the end of the file"
)

// LineFeed is LF, for the functions of package bytes.
var LineFeed = []byte{'\n'}

// LazyRegexp returns a regular expression that is compiled on first use, so that it does not slow down startup.
func LazyRegexp(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// FirstContentLine returns the first line of text that is neither blank nor a comment, without
// surrounding white space, or nil. A comment begins with one of the bytes in commentMarks.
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

// A reader that decodes backslash escapes would damage a Windows path such as D:\temp or
// \\server\team. These expressions match the start of such a path in text that has not been
// decoded.
//
// \n needs care, because a line of prose can end in "Plan B:". After a drive letter, it counts as
// part of a path only before a lower-case letter, and only if the path starts a value (dir=C:\new)
// or has a second folder (C:\new\docs).
var (
	DrivePath   = LazyRegexp(`\b[A-Za-z]:(?:\\n[a-z]\w*)?\\[^\Wn]\w|(?:^|[\t,;"=:] ?)[A-Za-z]:\\n[a-z]`)
	networkPath = LazyRegexp(`[\t =]\\\\\w[\w.-]*\\(?:[^\Wn]\w|n[a-z])`)
)

// HasWindowsPath reports whether a record, before its escapes are decoded, seems to contain a
// Windows path. isEscapedListing is true if the input looks like the output of list -v, and has
// backslashes that count as proof of escapes. Drive paths are then ignored.
func HasWindowsPath(text []byte, isEscapedListing bool) bool {
	// The regular expressions are too slow to run on every record. They cannot match without one of
	// these strings.
	mayMatch := slices.ContainsFunc([]string{`:\`, "\t\\\\", ` \\`, `=\\`}, func(s string) bool { return bytes.Contains(text, []byte(s)) })

	// A network path counts even in an escaped listing, because its doubled backslash may be the
	// very thing that was taken for proof of escapes.
	return mayMatch && (networkPath().Match(text) || (!isEscapedListing && DrivePath().Match(text)))
}

// MarkupStart matches the start of an HTML or XML document.
var MarkupStart = LazyRegexp(`(?i)^\x{feff}?\s*<(?:!doctype|!--|\?xml|html|head|body|title|h1|div)`)
