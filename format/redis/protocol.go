// Package redis implements the string commands of the Redis protocol. A server runs the commands on
// a database, and an import runs them on the keys that an append-only file has set so far.
//
// A Parser splits the input into commands, Find looks a command up, and a Call runs it against a
// Space and appends the result to a Reply.
//
// Other programs should not use this package.
package redis

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
)

// A Parser splits a stream into commands. A command is an array of strings, called words. The array
// begins with * and the number of words, and each word with $ and its length. This is SET a 1:
//
//	*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n
//
// The caller buffers the input, and must set all three limits. See
// https://redis.io/docs/latest/develop/reference/protocol-spec/.
type Parser struct {
	MaxWords int // the most words in a command, including its name
	MaxWord  int // the most bytes in a word
	MaxSize  int // the most bytes in a command

	// These fields hold the progress through an incomplete command, so that Next can resume. They
	// are offsets and not slices, so the caller may move the text between calls.
	at    int   // the number of bytes parsed
	left  int   // the number of words still to come, or 0 if no command has begun
	size  int   // the length of the next word, if known is set
	known bool  // the length line of the next word has been read
	ends  []int // two offsets for each finished word: its start and its end
}

// A ProtocolError reports input that is not a valid command, or that exceeds a limit of the Parser.
type ProtocolError string

func (e ProtocolError) Error() string { return "Protocol error: " + string(e) }

// Next returns the words of the command at the start of text, and the command's length in bytes.
// The words point into text. An array with a count of zero or less is a command without words.
//
// If the command is incomplete, the length is 0. The caller must then call Next again with the same
// text and more after it.
func (p *Parser) Next(text []byte) (words [][]byte, length int, err error) {
	if p.left == 0 {
		n, ok, err := p.number(text, '*', math.MinInt, p.MaxWords)
		if !ok || err != nil {
			return nil, 0, err
		}
		p.left = max(n, 0)
	}

	for ; p.left > 0; p.left-- {
		if !p.known {
			n, ok, err := p.number(text, '$', 0, p.MaxWord)
			if !ok || err != nil {
				return nil, 0, err
			}
			p.size, p.known = n, true
			if p.at+n > p.MaxSize {
				return nil, 0, ProtocolError(fmt.Sprintf("a command may have %d bytes", p.MaxSize))
			}
		}

		end := p.at + p.size
		if len(text) < end+2 {
			return nil, 0, nil
		}
		if text[end] != '\r' || text[end+1] != '\n' {
			return nil, 0, ProtocolError("a string is longer than its length")
		}
		p.ends = append(p.ends, p.at, end)
		p.at, p.known = end+2, false
	}

	words = make([][]byte, len(p.ends)/2)
	for i := range words {
		from, to := p.ends[2*i], p.ends[2*i+1]
		words[i] = text[from:to:to]
	}
	return words, p.end(), nil
}

// Memory returns the size in bytes of the parser's own buffer, which does not include the text.
func (p *Parser) Memory() int { return 8 * cap(p.ends) }

// At returns how many bytes of an incomplete or invalid command have been parsed. After an error,
// it is the position to report.
func (p *Parser) At() int { return p.at }

// end prepares for the next command, and returns the length of this one.
func (p *Parser) end() int {
	n := p.at
	p.at, p.ends = 0, p.ends[:0]
	// Do not keep a large buffer because of one command with many words.
	if cap(p.ends) > 1<<10 {
		p.ends = nil
	}
	return n
}

// maxNumber is the size limit of a line such as "$123\r\n", in bytes.
const maxNumber = 24

// number parses the line at p.at and advances past it. The line must consist of the byte mark and a
// number from least to most. ok is false, without an error, if the line is incomplete.
func (p *Parser) number(text []byte, mark byte, least, most int) (n int, ok bool, err error) {
	rest := text[p.at:min(len(text), p.at+maxNumber)]
	if len(rest) == 0 {
		return 0, false, nil
	}
	if rest[0] != mark {
		return 0, false, ProtocolError("expected '" + string(mark) + "', got '" + string(rest[:1]) + "'")
	}

	line, _, ok := bytes.Cut(rest, []byte("\r\n"))
	if !ok && len(rest) < maxNumber {
		return 0, false, nil
	}
	if n, err = strconv.Atoi(string(line[1:])); err != nil || !ok || n < least || n > most {
		// Redis calls a string a bulk, and an array a multibulk.
		what := "bulk"
		if mark == '*' {
			what = "multibulk"
		}
		return 0, false, ProtocolError("invalid " + what + " length")
	}

	p.at += len(line) + 2
	return n, true, nil
}

// A Reply encodes a server's replies. Each method appends one value, or the start of one, to Buf.
type Reply struct {
	Buf []byte
	V3  bool // use version 3 of the protocol (RESP3) instead of version 2
}

// head appends a line with a type byte and a number, such as "*3\r\n".
func (r *Reply) head(kind byte, n int64) {
	r.Buf = append(strconv.AppendInt(append(r.Buf, kind), n, 10), '\r', '\n')
}

// Int appends an integer.
func (r *Reply) Int(n int64) { r.head(':', n) }

// Bool appends the integer 1 or 0.
func (r *Reply) Bool(is bool) {
	if is {
		r.Int(1)
	} else {
		r.Int(0)
	}
}

// Array begins an array. The caller must append its n values.
func (r *Reply) Array(n int) { r.head('*', int64(n)) }

// Map begins a map. The caller must append its n keys and values, alternating. Version 2 has no
// maps, and uses a flat array instead.
func (r *Reply) Map(n int) {
	if r.V3 {
		r.head('%', int64(n))
	} else {
		r.Array(2 * n)
	}
}

// Bulk appends a string that may hold any bytes.
func (r *Reply) Bulk(b []byte) {
	r.head('$', int64(len(b)))
	r.Buf = append(append(r.Buf, b...), '\r', '\n')
}

// Text is Bulk for a string.
func (r *Reply) Text(s string) { r.Bulk([]byte(s)) }

// Status appends a simple string, such as OK.
func (r *Reply) Status(s string) { r.line('+', s) }

// Error appends an error. s must begin with a code in upper case, such as ERR.
func (r *Reply) Error(s string) { r.line('-', s) }

// line appends a type byte and s as one line. It replaces any CR or LF in s with a space, because
// they would end the reply early.
func (r *Reply) line(kind byte, s string) {
	r.Buf = append(append(r.Buf, kind), s...)
	for i, c := range r.Buf[len(r.Buf)-len(s):] {
		if c == '\r' || c == '\n' {
			r.Buf[len(r.Buf)-len(s)+i] = ' '
		}
	}
	r.Buf = append(r.Buf, '\r', '\n')
}

// Null appends the reply for a missing string.
func (r *Reply) Null() { r.null("$-1\r\n") }

// NullArray appends the reply for a missing array.
func (r *Reply) NullArray() { r.null("*-1\r\n") }

// null appends v2, the spelling of a null in version 2. Version 3 has one null for all types.
func (r *Reply) null(v2 string) {
	if r.V3 {
		v2 = "_\r\n"
	}
	r.Buf = append(r.Buf, v2...)
}
