package words

import "strings"

// LeavesValueOpen guesses whether a value that begins in src was meant to continue after it. It is
// for a source that has been rejected, whose quotes and brackets need not follow the grammar:
//
//	set k {"steps":"first    open
//	set k {a: 1,             open
//	set k "say "hi"          open
//	set k 'Anna's mum        open
//	set k NAME="first        open
//	set k {a: "x"}           closed
//	set k 'O'Brien'          closed
//	set k 5" from the '90s   closed, because a stray quote makes the rest of its line text
func LeavesValueOpen(src string) bool {
	for pos := 0; pos < len(src); {
		var length int
		switch c := src[pos]; {
		case endsWord(c):
			length = 1
		case c == '#':
			length = indexAnyOrEnd(src, pos, "\r\n") - pos
		case isQuote(c):
			length = quotedLength(src[pos:])
		case beginsJSON(c):
			length = bracketedLength(src[pos:])
		default:
			length = bareLength(src[pos:])
		}
		if length == notClosed {
			return true
		}
		pos += length
	}
	return false
}

// notClosed is the length of a value that has no end.
const notClosed = -1

// bareLength returns the length of the unquoted word at the start of text, up to a quote that
// follows =. If the word has any other quote, the length includes the rest of the line.
func bareLength(text string) int {
	end := indexAnyOrEnd(text, 0, " \t\r\n;'\"")
	hasStrayQuote := end < len(text) && isQuote(text[end]) && text[end-1] != '='
	if hasStrayQuote {
		return indexAnyOrEnd(text, end, "\r\n")
	}
	return end
}

// quotedLength returns the length of the value that begins with the quote at text[0]. Only a quote
// at the end of a word closes it. Double quotes inside the value come in pairs, whereas a single
// quote may be an apostrophe.
func quotedLength(text string) int {
	quote, isInPair := text[0], false
	for i := 1; i < len(text); i++ {
		// The last quote of a line is not taken as escaped, because "C:\dir\" is meant to end there.
		isEscape := quote == '"' && text[i] == '\\' && strings.TrimSpace(text[i+1:]) != `"`
		switch {
		case isEscape:
			i++
		case text[i] != quote:
		case !isInPair && (i+1 == len(text) || endsWord(text[i+1])):
			return i + 1
		case quote == '"':
			isInPair = !isInPair
		}
	}
	return notClosed
}

// bracketedLength returns the length of the value that begins with the bracket at text[0].
// Brackets in double quotes do not count.
func bracketedLength(text string) int {
	depth, isInString := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			isInString = !isInString
		case isInString && c == '\\':
			i++
		case isInString:
		case beginsJSON(c):
			depth++
		case c == '}' || c == ']':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
	return notClosed
}

// indexAnyOrEnd returns the offset of the first of chars in src[from:], counted from the beginning
// of src, or len(src) if there is none.
func indexAnyOrEnd(src string, from int, chars string) int {
	n := strings.IndexAny(src[from:], chars)
	if n < 0 {
		return len(src)
	}
	return from + n
}
