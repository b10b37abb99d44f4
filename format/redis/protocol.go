// Package redis implements the string commands of the Redis protocol. A server runs the commands on a database, and an
// import runs them on what an append-only file has set so far.
//
// Other programs should not use this package.
package redis

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
)

// A Parser splits a stream into commands. A command is an array of strings:
//
//	*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n
//
// https://redis.io/docs/latest/develop/reference/protocol-spec/
type Parser struct {
	MaxWords int // of a command, with its name
	MaxWord  int // bytes of a word
	MaxSize  int // bytes of a command

	// The command so far, so that Next looks at no byte twice.
	at    int   // the length of what was parsed
	left  int   // words still to come; 0: no command has begun
	size  int   // of the next word, if known is set
	known bool  // the size of the next word was read
	ends  []int // where each word begins and ends
}

// A ProtocolError says what is wrong with a stream that is no sequence of commands.
type ProtocolError string

func (e ProtocolError) Error() string { return "Protocol error: " + string(e) }

// Next returns the command that text begins with, and its length. The words point into text. A command may have no words.
// If it is incomplete, the length is 0. Then call Next again with the same text and more after it.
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

// Memory returns how many bytes the parser keeps beside the text.
func (p *Parser) Memory() int { return 8 * cap(p.ends) }

// At returns how much of an incomplete or wrong command is right.
func (p *Parser) At() int { return p.at }

// end prepares for the next command, and returns the length of this one.
func (p *Parser) end() int {
	n := p.at
	p.at, p.ends = 0, p.ends[:0]
	if cap(p.ends) > 1<<10 {
		p.ends = nil
	}
	return n
}

// maxNumber is the length of the longest line with a number, in bytes.
const maxNumber = 24

// number reads a line of a mark and a number in a range. ok is false if the line is incomplete.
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
		what := "bulk"
		if mark == '*' {
			what = "multibulk"
		}
		return 0, false, ProtocolError("invalid " + what + " length")
	}
	p.at += len(line) + 2
	return n, true, nil
}

// A Reply is what a server answers, in version 2 or 3 of the protocol.
type Reply struct {
	Buf []byte
	V3  bool
}

func (r *Reply) head(kind byte, n int64) {
	r.Buf = append(strconv.AppendInt(append(r.Buf, kind), n, 10), '\r', '\n')
}

// Int answers with a number.
func (r *Reply) Int(n int64) { r.head(':', n) }

// Bool answers 1 or 0.
func (r *Reply) Bool(is bool) {
	if is {
		r.Int(1)
	} else {
		r.Int(0)
	}
}

// Array begins an array of n values.
func (r *Reply) Array(n int) { r.head('*', int64(n)) }

// Map begins a map of n pairs.
func (r *Reply) Map(n int) {
	if r.V3 {
		r.head('%', int64(n))
	} else {
		r.Array(2 * n)
	}
}

// Bulk answers with a string of any bytes.
func (r *Reply) Bulk(b []byte) {
	r.head('$', int64(len(b)))
	r.Buf = append(append(r.Buf, b...), '\r', '\n')
}

// Text is Bulk for a string.
func (r *Reply) Text(s string) { r.Bulk([]byte(s)) }

// Status answers with a word such as OK.
func (r *Reply) Status(s string) { r.line('+', s) }

// Error answers with an error. It begins with a code in capital letters.
func (r *Reply) Error(s string) { r.line('-', s) }

func (r *Reply) line(kind byte, s string) {
	r.Buf = append(append(r.Buf, kind), s...)
	for i, c := range r.Buf[len(r.Buf)-len(s):] {
		if c == '\r' || c == '\n' {
			r.Buf[len(r.Buf)-len(s)+i] = ' '
		}
	}
	r.Buf = append(r.Buf, '\r', '\n')
}

// Null answers that there is no value.
func (r *Reply) Null() { r.null("$-1\r\n") }

// NullArray answers that there is no array.
func (r *Reply) NullArray() { r.null("*-1\r\n") }

func (r *Reply) null(v2 string) {
	if r.V3 {
		v2 = "_\r\n"
	}
	r.Buf = append(r.Buf, v2...)
}
