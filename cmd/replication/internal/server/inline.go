package server

import (
	"bytes"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"kvsh/format/redis"
)

// Besides arrays in its protocol RESP, Redis accepts inline commands: plain lines of text, as typed
// into telnet. Spaces separate the words, which may be quoted, as in SET greeting "hello\nworld".
//
// A line is first split by Go's rules for literals, and by Redis's rules if that fails. The order
// matters for escapes that only Go knows: "\u00e9" is é here, but u00e9 in Redis.

// errHTTP means that a line looks like the start of an HTTP request. The client is disconnected,
// because a web page could make a browser send commands in the body of a request.
var errHTTP = errors.New("HTTP")

// quotes are the characters that quote a word of an inline command.
const quotes = `"'`

// inline parses the first line of text, which may have up to maxLine bytes, as a command. n is the
// length of the line including its newline, or 0 if the line is incomplete.
func inline(text []byte, maxLine int) (words [][]byte, n int, err error) {
	end := bytes.IndexByte(text[:min(len(text), maxLine+1)], '\n')
	if end < 0 && len(text) > maxLine {
		return nil, 0, redis.ProtocolError("too big inline request")
	}
	if end < 0 {
		return nil, 0, nil
	}

	line := strings.TrimRight(string(text[:end]), "\r")
	if isHTTP(line) {
		return nil, 0, errHTTP
	}

	// Go's rules come first for compatibility: scripts may rely on escapes that Redis lacks.
	words, ok := splitLikeGo(line)
	if !ok {
		words, ok = splitLikeRedis(line)
	}
	if !ok {
		return nil, 0, redis.ProtocolError("unbalanced quotes in request")
	}
	return words, end + 1, nil
}

// isHTTP reports whether line may be an HTTP request line, such as "POST /path HTTP/1.1". A quote
// after the last " HTTP/" means that the text is part of a quoted value instead. Quotes before it
// prove nothing, because a URL may contain them.
func isHTTP(line string) bool {
	_, version, found := strings.CutLast(line, " HTTP/")
	return found && !strings.ContainsAny(version, quotes)
}

// splitLikeGo splits a line into words. It fails unless every word that contains a quote is a Go
// string or rune literal.
func splitLikeGo(line string) (words [][]byte, ok bool) {
	for {
		line = strings.TrimLeft(line, " \t")
		if line == "" {
			return words, true
		}
		word, rest := cutBefore(line, " \t")
		if strings.ContainsAny(word, quotes) {
			word, rest, ok = cutGoLiteral(line)
			if !ok || (rest != "" && rest[0] != ' ') {
				return nil, false
			}
		}
		words = append(words, []byte(word))
		line = rest
	}
}

// cutGoLiteral returns the value of the Go literal at the start of s, and the text after it.
func cutGoLiteral(s string) (value, rest string, ok bool) {
	literal, err := strconv.QuotedPrefix(s)
	if err != nil || !utf8.ValidString(literal) { // Unquote would replace the invalid bytes.
		return "", "", false
	}
	value, err = strconv.Unquote(literal)
	return value, s[len(literal):], err == nil
}

// splitLikeRedis splits a line by the rules of sdssplitargs in Redis. A quote may open within a
// word, but the closing quote must end the word.
func splitLikeRedis(line string) (words [][]byte, ok bool) {
	const spaces = " \t\r\v\f"
	for {
		line = strings.TrimLeft(line, spaces)
		if line == "" {
			return words, true
		}
		bare, rest := cutBefore(line, " \t\r"+quotes) // In Redis, \v and \f do not end a bare word.
		word := []byte(bare)
		if startsWithAny(rest, quotes) {
			word, rest, ok = appendUnquoted(word, rest)
			endsWord := rest == "" || startsWithAny(rest, spaces)
			if !ok || !endsWord {
				return nil, false
			}
		}
		words = append(words, word)
		line = rest
	}
}

// appendUnquoted appends the quoted text at the start of s to word, and returns the text after the
// closing quote. Within single quotes, \' is the only escape.
func appendUnquoted(word []byte, s string) (_ []byte, rest string, isClosed bool) {
	quote, rest := s[0], s[1:]
	for rest != "" {
		b, size := rest[0], 1
		if b == quote {
			return word, rest[1:], true
		}
		isEscape := b == '\\' && len(rest) > 1
		if isEscape && (quote == '"' || rest[1] == quote) {
			b, size = unescape(rest)
		}
		word = append(word, b)
		rest = rest[size:]
	}
	return nil, "", false
}

// unescape returns the byte that the escape at the start of s stands for, and the length of the
// escape. An unknown escape stands for the character after the backslash.
func unescape(s string) (b byte, size int) {
	const hexSize = len(`\xff`)
	if s[1] == 'x' && len(s) >= hexSize {
		if decoded, err := hex.DecodeString(s[2:hexSize]); err == nil {
			return decoded[0], hexSize
		}
	}
	if i := strings.IndexByte("nrtba", s[1]); i >= 0 {
		return "\n\r\t\b\a"[i], 2
	}
	return s[1], 2
}

// cutBefore splits s before the first of the given characters, or at its end.
func cutBefore(s, chars string) (before, rest string) {
	if i := strings.IndexAny(s, chars); i >= 0 {
		return s[:i], s[i:]
	}
	return s, ""
}

func startsWithAny(s, chars string) bool {
	return s != "" && strings.IndexByte(chars, s[0]) >= 0
}
