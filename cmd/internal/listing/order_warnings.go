package listing

import (
	"fmt"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/format"
	"kvsh/format/field"
)

// --sort orders numbers first, then times, then texts. That can differ from what the user expects
// in two ways, of which this file warns, given the orderFindings of a sort:
//
//	$10, $20, $9  Amounts, US dates and versions are texts, so 10 comes before 9.
//	5, 70, $9     A few values are of another class than the rest, so they sort apart.
//
// Each warning is an alert if the result is probably wrong. Otherwise it is a note, which -q hides.

// warn tells the user about values that could not be read, and about each skipped or questionable
// field.
func (o *orderFindings) warn(s *session.Session) {
	query.NoteUnreadable(s, o.unreadable)

	// Only people hear of a skipped field. It may be a typo, because users of jq put a dot before
	// every name.
	for _, name := range o.skippedFields {
		s.Tell(notice.Tip(advice.UnseenFieldText(name)))
	}
	for i := range o.fields {
		o.warnOfTextOrder(s, &o.fields[i])
		o.warnOfMixedClasses(s, &o.fields[i])
	}
}

// warnOfTextOrder warns if the texts of a field look like dates, times, amounts or versions.
func (o *orderFindings) warnOfTextOrder(s *session.Session, f *fieldFindings) {
	affectsMostTexts := 2*f.misordered.N > f.mix[field.TextClass].N

	// On a 24-hour clock, only the few times with a one-digit hour are misordered, so one is
	// enough.
	hasOneDigitHours := f.misordered.N > 0 && advice.IsTimeOfDay(f.misordered)
	if !affectsMostTexts && !hasOneDigitHours {
		return
	}

	isAlert := o.textOrderSpoilsResult(f)
	s.AlertIf(isAlert, fmt.Sprintf(
		"dates, times, amounts and versions in this form are sorted as text, where 10 comes before 9; that affects %s of %s%s",
		format.HumanPlural(f.misordered.N, "value"), quote.Word(f.name), advice.Example(f.misordered)))
	if hint := advice.ConversionHint(f.misordered); hint != "" {
		s.Tell(notice.AlertIf(isAlert, hint).As(notice.KindHint))
	}
}

// textOrderSpoilsResult reports whether sorting a field as text has probably given a wrong result.
func (o *orderFindings) textOrderSpoilsResult(f *fieldFindings) bool {
	// The result is right if no text could have been printed, or if the texts are in order by luck.
	if f.textsAreBeyondLimit {
		return false
	}
	hasOnlyTexts := f.mix.Except(field.TextClass).N == 0
	if hasOnlyTexts && f.evidence.provesOrder() {
		return false
	}

	// A date such as 01/31/26 does not begin with its largest unit, so equal widths do not help.
	if advice.IsUnsortableTime(f.misordered) {
		return true
	}

	// A complete list of versions or addresses is useful in any order.
	isDateTimeOrAmount := advice.ConversionHint(f.misordered) != ""
	if !isDateTimeOrAmount && !o.isLimited {
		return false
	}

	// Texts whose digits line up are in order, unless they have signs or different units. A plain
	// number such as 900 always sorts apart from 1,200.
	hasPlainNumbers := f.mix[field.NumberClass].N > 0
	return f.widths.Differ || hasPlainNumbers || f.evidence.hasSignsOrMixedUnits()
}

// warnOfMixedClasses warns if the values of a field are not all numbers, all times or all texts.
func (o *orderFindings) warnOfMixedClasses(s *session.Session, f *fieldFindings) {
	commonest := f.mix.Commonest()
	others := f.mix.Except(commonest)
	if others.N == 0 {
		return
	}

	rule := "numbers sort before times, and times before text"
	if f.isMostlyNumbers() {
		rule = "the numbers come first"
	}

	// A value such as $9 belongs among the numbers, unlike NA. If it sorts apart from them, --limit
	// may print the wrong entries.
	othersLookNumeric := commonest != field.TextClass && others.IsFigure
	limitMayCutOthers := o.isLimited && !f.textsAreBeyondLimit
	s.AlertIf(othersLookNumeric && limitMayCutOthers, fmt.Sprintf("%s is mostly of type %s, apart from %s%s; %s",
		quote.Word(f.name), commonest, format.HumanPlural(others.N, "value"), advice.Example(others), rule))
}
