package listing

import (
	"slices"

	"kvsh/cmd/internal/query/advice"
	"kvsh/engine"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// Values have no schema, so --sort learns what its fields hold only while it reads them. This file
// collects those findings, and answers two questions from them: does every field exist, and in
// which direction does each one sort? order_warnings.go decides if the result can be trusted.
//
// Each value has a field.Class: number, time, text or empty. A field.Tally counts values and keeps
// one as an example. A placeholder is a text such as NA that stands for an unknown number.

// orderFindings are what a sort has noticed about the values.
type orderFindings struct {
	// fields has an element for each field of the order, in the same position.
	fields []fieldFindings

	// isLimited means that --limit is set, so that the order decides which entries are printed.
	isLimited bool

	// source decides the wording of the hints.
	source advice.Source

	// readsValues means that the order depends on more than the keys and their properties. Only
	// then are the entries counted whose fields cannot be read: secrets, and invalid JSON objects.
	readsValues bool
	secretCount int64
	unreadable  field.Tally

	// skippedFields names the optional fields that had no effect, because no value has them.
	skippedFields []string
}

// fieldFindings are the findings about one field.
type fieldFindings struct {
	sortField

	exists           bool // A selected value has the field.
	existsUnselected bool // A value that --where has left out has the field.

	// mix has a tally of the values of each class.
	mix field.Mix

	// These describe the values that sort as text.
	placeholders int64
	misordered   field.Tally     // the texts that look like dates, amounts or versions
	alignment    field.Alignment // whether their numbers line up, unlike $9 and $10
	hasVersion   bool            // Some text has the form of a version; see advice.IsVersion.
}

func newOrderFindings(fields []sortField, isLimited bool, source advice.Source) orderFindings {
	o := orderFindings{isLimited: isLimited, source: source}
	for _, f := range fields {
		o.fields = append(o.fields, fieldFindings{sortField: f})
		isAboutKey := f.name == field.Key || isKeyProperty(f.name)
		if !isAboutKey && !f.isWholeArgument {
			o.readsValues = true
		}
	}
	return o
}

// observe records a selected entry, which has these values in the fields of the order.
func (o *orderFindings) observe(e *engine.Entry, values []sortValue) {
	if o.readsValues && secret.Is(e.Value) {
		o.secretCount++
	}
	isUnreadable := func(v sortValue) bool { return v.value.IsUnreadable() }
	if o.readsValues && slices.ContainsFunc(values, isUnreadable) {
		o.unreadable.Add(e.Key, field.Value{Raw: e.Value})
	}
	for i := range o.fields {
		o.fields[i].observe(e.Key, &values[i])
	}
}

// observe records the value that a key has in this field.
func (f *fieldFindings) observe(key string, v *sortValue) {
	if isKeyProperty(f.name) {
		f.exists = true
		return
	}
	f.exists = f.exists || v.value.Kind != field.Missing
	if f.isNatural {
		// The user has chosen how all values are read, so none of them can be misplaced.
		return
	}

	class := v.key.Class
	if class != field.EmptyClass {
		f.mix[class].Add(key, v.value)
	}
	if class == field.TextClass {
		f.alignment.Add(v.value)
	}
	if v.key.IsPlaceholder() {
		f.placeholders++
	}
	if v.isMisordered {
		f.misordered.Add(key, v.value)
		f.hasVersion = f.hasVersion || advice.IsVersion(v.value.Text())
	}
}

// observeUnselected records which fields exist in an entry that --where has left out.
func (o *orderFindings) observeUnselected(values []field.Value) {
	for i, v := range values {
		if v.Kind != field.Missing {
			o.fields[i].existsUnselected = true
		}
	}
}

func (f *fieldFindings) existsAnywhere() bool { return f.exists || f.existsUnselected }

// unseenFields returns the fields that no value has.
//
// --sort "City, State" may name one field or two, so the order has all three. Either the whole
// argument must exist, or each of its parts.
func (o *orderFindings) unseenFields() (unseen []sortField) {
	for _, f := range o.fields {
		if f.isWholeArgument || f.existsAnywhere() {
			continue
		}
		if !o.isOneField(f.argument) {
			unseen = append(unseen, f.sortField)
		}
	}
	return unseen
}

// isOneField reports whether a whole argument of --sort is the name of an existing field.
func (o *orderFindings) isOneField(argument string) bool {
	for i := range o.fields {
		f := &o.fields[i]
		if f.isWholeArgument && f.argument == argument {
			return f.existsAnywhere()
		}
	}
	return false
}

// directions returns the direction of each field, judging by the values so far. Numbers sort before
// texts, so a descending order would begin with the placeholders. If most values are numbers,
// field.DescendingNumbers keeps the others at the end.
func (o *orderFindings) directions() []field.Direction {
	directions := make([]field.Direction, len(o.fields))
	for i, f := range o.fields {
		switch {
		case !f.descending:
			directions[i] = field.Ascending
		case f.isMostlyNumbers():
			directions[i] = field.DescendingNumbers
		default:
			directions[i] = field.Descending
		}
	}
	return directions
}

// isMostlyNumbers reports whether most values are numbers, leaving placeholders aside.
func (f *fieldFindings) isMostlyNumbers() bool {
	numbers := f.mix[field.NumberClass].N
	others := f.mix.Except(field.NumberClass).N - f.placeholders
	return numbers > others
}
