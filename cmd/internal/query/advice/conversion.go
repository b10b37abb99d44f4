package advice

import (
	"strings"

	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/search"
	"kvsh/format/field"
	"kvsh/format/files"
)

// A query reads numbers such as 1200.5 and times such as 2026-03-15. To a query, $1,200.50 and
// 3/15/2026 are only texts, but import can convert them. This file tells which flag of import does
// that. It asks the importer's own parser, so a hint never names a flag that cannot read the text.
//
// A hint offers both arguments of the flag, because one value such as 1.200 or 3/5/2026 does not
// show which is right.

// A Source says where a query reads its values, which decides where such a flag goes.
type Source uint8

// The sources.
const (
	Database Source = iota
	DataFile        // a file such as a CSV, which the query itself imports
)

// A Form says what a text stands for that a query cannot read as a number or a time.
type Form uint8

// The forms.
const (
	OtherForm  Form = iota
	DateForm        // 3/15/2026 or 15-Mar-26
	AmountForm      // $1,200.50 or 13,5
	ClockForm       // a time of day such as 9:30
)

var (
	clock     = search.Lazy(`^\d\d?:\d\d\b`)
	ipAddress = search.Lazy(`^\d{1,3}(\.\d{1,3}){3}$`)
	version   = search.Lazy(`^[v^~]?\d+(\.\d+)+([-+]|$)`)
)

// FormOf returns the form of the example of a tally.
func FormOf(t field.Tally) Form {
	text := exampleOf(t)
	switch {
	case classOf(text) != field.TextClass:
		return OtherForm
	case ipAddress().MatchString(text): // 10.100.200.150 would pass for an amount.
		return OtherForm
	case files.IsDate([]byte(text)):
		return DateForm
	case files.IsAmount([]byte(text)):
		return AmountForm
	case clock().MatchString(text):
		return ClockForm
	}
	return OtherForm
}

// IsVersion reports whether text is a version such as 1.10.0, v1.10 or 1.10.0-rc1. It also accepts
// the date 31.01.2026 and the amount 1.200.000, which FormOf recognizes.
func IsVersion(text []byte) bool { return version().Match(text) && !ipAddress().Match(text) }

// IsUnsortableTime reports whether the example of a tally is a date or time that does not sort
// correctly as text, such as 01/31/26. See eval.UnsortableTime.
func IsUnsortableTime(t field.Tally) bool { return eval.UnsortableTime().MatchString(exampleOf(t)) }

// ConversionHint says how to convert the values of a tally. It returns "" if the example of the
// tally has OtherForm.
func ConversionHint(t field.Tally, source Source) string {
	switch FormOf(t) {
	case DateForm:
		return source.flagHint("--dates mdy (3/15/2026) or --dates dmy (15/3/2026)")
	case AmountForm:
		return source.flagHint("--decimal . (1,200.50) or --decimal , (1.200,50)")
	case ClockForm:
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

// exampleOf returns the example of a tally without its padding.
func exampleOf(t field.Tally) string { return strings.TrimSpace(t.Text) }

func classOf(text string) field.Class {
	return field.NewSortKey(field.Value{Kind: field.Text, Raw: []byte(text)}, field.Ascending).Class
}
