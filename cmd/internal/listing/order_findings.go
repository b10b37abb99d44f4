package listing

import (
	"fmt"
	"slices"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// orderFindings are what a sort has noticed about the values. They lead to its warnings, and decide where placeholders go.
type orderFindings struct {
	fields      []fieldFindings
	isLimited   bool        // with --limit, the order decides which entries are printed
	readsValues bool        // the order depends on more than the keys
	secretCount int64       // entries that could not be sorted by their values
	unreadable  field.Tally // values that only look like JSON objects
}

// fieldFindings are the findings about one field.
type fieldFindings struct {
	sortField

	exists           bool // a selected value has the field
	existsUnselected bool // a value that --where has left out has it
	mix              field.Mix
	placeholders     int64        // texts such as NA
	misordered       field.Tally  // texts that look like dates, amounts or versions
	widths           field.Widths // of the texts
	evidence         textEvidence

	hasTextsPastLimit bool // no text would be printed even if it were read as a number
}

func (f *fieldFindings) isKnown() bool { return f.exists || f.existsUnselected }

func newOrderFindings(fields []sortField, isLimited bool) orderFindings {
	o := orderFindings{isLimited: isLimited}
	for _, f := range fields {
		o.fields = append(o.fields, fieldFindings{sortField: f})
		isOfKey := f.name == field.Key || isKeyProperty(f.name)
		if !f.isWholeArgument && !isOfKey {
			o.readsValues = true
		}
	}
	return o
}

// observe notes a selected entry, which has these values in the fields of the order.
func (o *orderFindings) observe(e *engine.Entry, values []sortValue) {
	if o.readsValues && secret.Is(e.Value) {
		o.secretCount++
	}
	if o.readsValues && slices.ContainsFunc(values, func(v sortValue) bool { return v.value.IsUnreadable() }) {
		o.unreadable.Add(e.Key, field.Value{Raw: e.Value})
	}
	for i := range o.fields {
		o.fields[i].observe(e.Key, &values[i])
	}
}

// observeUnselected notes which fields an entry has that is not being sorted.
func (o *orderFindings) observeUnselected(values []field.Value) {
	for i, v := range values {
		if v.Kind != field.Missing {
			o.fields[i].existsUnselected = true
		}
	}
}

// observe notes what the warnings need to know about this field of a key.
func (f *fieldFindings) observe(key string, v *sortValue) {
	if isKeyProperty(f.name) {
		f.exists = true
		return
	}
	f.exists = f.exists || v.value.Kind != field.Missing
	if v.key.Class != field.EmptyClass {
		f.mix[v.key.Class].Add(key, v.value)
	}
	if v.key.IsPlaceholder() {
		f.placeholders++
	}
	if v.key.Class == field.TextClass {
		f.widths.Add(v.value)
		f.evidence.add(v.value)
	}
	if v.isMisordered {
		f.misordered.Add(key, v.value)
	}
}

// missingField returns the name of a field that no value has, or "".
func (o *orderFindings) missingField() string {
	for _, f := range o.fields {
		first := o.fields[f.argumentStart]
		argumentIsOneField := first.isWholeArgument && first.isKnown()
		if !f.isKnown() && !f.isWholeArgument && !argumentIsOneField {
			return f.name
		}
	}
	return ""
}

// warn tells the user about fields whose values are not all numbers, all times or all texts, or whose order as text is
// probably not the order that was meant.
func (o *orderFindings) warn(s *session.Session) {
	query.NoteUnreadable(s, o.unreadable)
	for _, f := range o.fields {
		isMostlyMisordered := 2*f.misordered.N > f.mix[field.TextClass].N
		hasEarlyHours := f.misordered.N > 0 && advice.IsTimeOfDay(f.misordered) // most of the day has two digits
		if isMostlyMisordered || hasEarlyHours {
			isAlert := o.isProbablyWrong(&f)
			s.AlertIf(isAlert, fmt.Sprintf("dates, times, amounts and versions in this form are sorted as text, where 10 comes before 9; that affects %s of %s%s",
				format.HumanPlural(f.misordered.N, "value"), quote.Word(f.name), advice.Example(f.misordered)))
			if hint := advice.ConversionHint(f.misordered); hint != "" {
				s.Tell(notice.AlertIf(isAlert, hint).As(notice.KindHint))
			}
		}
		class := f.mix.Commonest()
		others := f.mix.Except(class)
		if others.N > 0 {
			rule := "numbers sort before times, and times before text"
			if f.isMostlyNumbers() {
				rule = "the numbers come first"
			}
			misplacesFigures := class != field.TextClass && others.IsFigure && !f.hasTextsPastLimit
			s.AlertIf(o.isLimited && misplacesFigures, fmt.Sprintf("%s is mostly of type %s, apart from %s%s; %s",
				quote.Word(f.name), class, format.HumanPlural(others.N, "value"), advice.Example(others), rule))
		}
	}
}

// isProbablyWrong reports whether sorting the dates, times, amounts or versions of a field as text has spoiled the result.
func (o *orderFindings) isProbablyWrong(f *fieldFindings) bool {
	hasOnlyTexts := f.mix.Except(field.TextClass).N == 0
	if f.hasTextsPastLimit || (hasOnlyTexts && f.evidence.provesOrder()) {
		return false
	}
	if advice.IsUnsortableTime(f.misordered) {
		return true
	}
	// A complete list of versions or addresses is useful in any order.
	orderMatters := o.isLimited || advice.ConversionHint(f.misordered) != ""
	hasPlainNumbers := f.mix[field.NumberClass].N > 0 // 900 sorts apart from 1,200
	return orderMatters && (f.widths.Differ || hasPlainNumbers || f.evidence.hasSignsOrMixedUnits())
}

// directions returns the direction of each field, judging by the values so far. If most are numbers, the others are
// placeholders such as NA, which belong at the end.
func (o *orderFindings) directions() []field.Direction {
	directions := make([]field.Direction, len(o.fields))
	for i, f := range o.fields {
		switch {
		case f.descending && f.isMostlyNumbers():
			directions[i] = field.DescendingNumbers
		case f.descending:
			directions[i] = field.Descending
		}
	}
	return directions
}

// isMostlyNumbers reports whether most values are numbers, leaving placeholders aside.
func (f *fieldFindings) isMostlyNumbers() bool {
	return f.mix[field.NumberClass].N > f.mix.Except(field.NumberClass).N-f.placeholders
}
