package advice

import (
	"strings"

	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/search"
	"kvsh/format/field"
	"kvsh/format/files"
)

// This file recognizes the dates and amounts that a query cannot read, and names the flag of import
// that converts them. A hint offers both arguments of the flag, because one value such as 1.200 or
// 3/5/2026 cannot tell which is right.

// A Source says where a query reads its values, which decides where such a flag goes.
type Source uint8

// The sources.
const (
	Database Source = iota
	DataFile        // a file such as a CSV, which the query itself imports
)

// These match texts such as 1/31/26, 31.01.2026, 31-Jan-26, Jan 31, 2026, 2026/1/31 and 9:30.
var (
	slashedDate = search.Lazy(`^(\d\d?/\d\d?/\d\d|\d{4}/\d\d?/\d)`)
	dottedDate  = search.Lazy(`^\d\d?([.-]\d\d?[.-]|\. \d\d?\. )(19|20)\d\d\b`)
	namedDate   = search.Lazy(`^(\d\d?[ -]` + monthName + `[ -]|` + monthName + `\.? \d\d?,? )\d\d`)
	timeOfDay   = search.Lazy(`^\d\d?:\d\d\b`)
)

const monthName = `(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*`

// IPAddress matches an IPv4 address, which is neither an amount nor a version.
var IPAddress = search.Lazy(`^\d{1,3}(\.\d{1,3}){3}$`)

// exampleOf returns the example of a tally without its padding.
func exampleOf(t field.Tally) string { return strings.TrimSpace(t.Text) }

// IsUnsortableTime reports whether the example of a tally is a date or time that does not sort
// correctly as text, such as 01/31/26. See eval.UnsortableTime.
func IsUnsortableTime(t field.Tally) bool { return eval.UnsortableTime().MatchString(exampleOf(t)) }

// IsTimeOfDay reports whether the example of a tally is a time such as 9:30.
func IsTimeOfDay(t field.Tally) bool { return timeOfDay().MatchString(exampleOf(t)) }

// ConversionHint returns a hint on how to convert the values of a tally, if its example is a date,
// a time of day or an amount. Otherwise it returns "".
func ConversionHint(t field.Tally, source Source) string {
	text := exampleOf(t)
	switch {
	case classOf(text) != field.TextClass, IPAddress().MatchString(text):
		return ""
	case slashedDate().MatchString(text), dottedDate().MatchString(text), namedDate().MatchString(text):
		return source.flagHint("--dates mdy (3/15/2026) or --dates dmy (15/3/2026)")
	case files.IsAmount(text):
		return source.flagHint("--decimal . (1,200.50) or --decimal , (1.200,50)")
	case IsTimeOfDay(t):
		return "conditions and values need the 24-hour form 09:00, or the form 9:00 AM, without a zone"
	}
	return ""
}

func (source Source) flagHint(flags string) string {
	if source == DataFile {
		return "add " + flags + " to the command"
	}
	return "import the file with " + flags
}

func classOf(text string) field.Class {
	return field.NewSortKey(field.Value{Kind: field.Text, Raw: []byte(text)}, field.Ascending).Class
}
