package field

import (
	"bytes"
	"time"
	"unicode"
)

// This file reads a time of day, such as 13:10 or 1:10 PM. After a date, it is part of a time
// (time.go). By itself it names no instant, so its class is text. A time of the 24-hour clock, such
// as 09:30, is in order as it is written. One with AM or PM is not, and so is compared by its time
// since midnight, and sorted by its 24-hour form.

// A clock is a time of day.
type clock struct {
	hour, minute, second, nanos int // hour is 0 to 23
	precision                   precision
	isTwelveHour                bool // it was written with AM or PM
}

// clock reads a time of day, such as 13:10, 13:10:30.5, 1:10 PM or 1pm.
func (s *timeScanner) clock(c *clock) {
	c.hour, c.precision = s.number(1, 2, 23), toInstant
	hasMinutes := s.accept(":")
	if hasMinutes {
		c.minute = s.number(2, 2, 59)
		if s.accept(":") {
			c.second = s.number(2, 2, 60) // 60 is a leap second
			if s.accept(".,") {
				c.nanos, c.precision = s.fraction()
			}
		}
	}

	isPM, ok := s.meridiem()
	if !ok {
		s.failed = s.failed || !hasMinutes
		return
	}
	// Some programs add AM or PM to the 24-hour clock. 13:10 PM is clear, but 13:10 AM is not.
	s.failed = s.failed || (c.hour > 12 && !isPM)
	c.hour, c.isTwelveHour = c.hour%12, true
	if isPM {
		c.hour += 12
	}
}

// meridiem consumes AM, PM, a.m. or p.m. in any case, if one of them is next. Any kind of space may
// precede it, because ICU writes U+202F there.
func (s *timeScanner) meridiem() (isPM, ok bool) {
	if len(s.rest) < len("AM") {
		return false, false
	}
	word := timeScanner{rest: bytes.TrimLeftFunc(s.rest, unicode.IsSpace)}
	isPM = word.accept("Pp")
	if !isPM && !word.accept("Aa") {
		return false, false
	}
	word.accept(".")
	if !word.accept("Mm") {
		return false, false
	}
	word.accept(".")
	s.rest = word.rest
	return isPM, true
}

// CutMeridiem returns text without the AM or PM with which it begins, in any spelling that a query
// reads. ok is false if it has neither.
func CutMeridiem(text []byte) (rest []byte, isPM, ok bool) {
	s := timeScanner{rest: text}
	isPM, ok = s.meridiem()
	return s.rest, isPM, ok
}

// parseClock parses a text that is only a time of day.
func parseClock(text []byte) (c clock, ok bool) {
	s := timeScanner{rest: unpadded(text)}
	s.clock(&c)
	return c, !s.failed && len(s.rest) == 0
}

// time returns c on an arbitrary day, which is the same for every clock.
func (c *clock) time() time.Time {
	sinceMidnight := (c.hour*60+c.minute)*60 + c.second
	return time.Unix(int64(sinceMidnight), int64(c.nanos)).UTC()
}

// sortText returns the text by which a value of TextClass sorts. That is 13:10 for 1:10 PM, and the
// text itself for anything but a time of day with AM or PM.
func sortText(text []byte) []byte {
	// Reject most other texts cheaply.
	figure := unpadded(text)
	if len(figure) == 0 || !isDigit(figure[0]) {
		return text
	}
	if last := figure[len(figure)-1]; last|0x20 != 'm' && last != '.' {
		return text
	}

	c, ok := parseClock(figure)
	if !ok || !c.isTwelveHour {
		return text
	}
	layout := "15:04:05.999999999"
	if c.second == 0 && c.nanos == 0 {
		layout = "15:04"
	}
	return c.time().AppendFormat(make([]byte, 0, len(layout)), layout)
}

// hasAMOrPM reports whether AM or PM follows the first time of day in text, or ends text.
func hasAMOrPM(text []byte) bool {
	_, afterColon, ok := bytes.Cut(text, []byte(":"))
	if !ok {
		return false
	}
	s := timeScanner{rest: bytes.TrimLeft(afterColon, "0123456789:.,")}
	_, follows := s.meridiem()
	suffix := text[max(len(text)-len("AM"), 0):]
	return follows || bytes.EqualFold(suffix, []byte("AM")) || bytes.EqualFold(suffix, []byte("PM"))
}
