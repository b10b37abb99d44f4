package listing

import (
	"context"
	"slices"
	"strings"

	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
)

// In --sort, a name such as size can mean a property of the key or a field of its value. A command
// settles that before it sorts, with one of two methods:
//
//	name           ResolveKeyProperties          ResolveForLongListing
//	size, expires  the field if a value has it   always the property
//	rev            the field if a value has it   the field if a value has it
//	age, time      always the field              the field if a value has it
//
// A name that means a property is replaced by one of the constants below.

// These names stand for the properties of a key in a list of fields. Each begins with a NUL byte,
// so that it does not clash with the names that users type.
const (
	keySize   = "\x00size"
	keyExpiry = "\x00expires"
	keyRev    = "\x00rev"
	keyTime   = "\x00time" // the time of the key's last change

	// The key order:10 has the stem "order:" and the number 10. Sorting by these two parts puts it
	// after order:2.
	keyStem   = "\x00stem"
	keyNumber = "\x00number"
)

// isKeyProperty reports whether a name is one of the constants above.
func isKeyProperty(name string) bool { return strings.HasPrefix(name, "\x00") }

// keyProperty returns keySize for size, keyExpiry for expires, keyRev for rev, and otherwise "".
func keyProperty(name string) string {
	switch name {
	case "size":
		return keySize
	case "expires":
		return keyExpiry
	case "rev":
		return keyRev
	}
	return ""
}

// ResolveKeyProperties makes size, expires and rev refer to those properties of the key, and
// keyColumn to the key itself, unless a selected value has such a field. keyColumn is the name that
// a table export gives to the column of the keys, or "".
func (o *Order) ResolveKeyProperties(ctx context.Context, s *session.Session, sel *query.Selector, keyColumn string) error {
	for _, f := range o.fields {
		query.NamePossibleFields(s, f.name) // checkColumns follows once their meaning is known.
	}

	for i, f := range o.fields {
		property := keyProperty(f.name)
		switch {
		case f.name == keyColumn && f.isNatural:
			property = field.Key
		case f.name == keyColumn:
			property = keyStem
		}
		if property == "" {
			continue
		}
		isField, err := hasField(ctx, s, sel, f.name)
		if err != nil {
			return err
		}
		if !isField {
			o.fields[i].name = property
		}
	}
	o.addKeyNumber()
	return nil
}

// addKeyNumber makes keys with the same stem sort by their number. It handles only the first
// mention of the key column, because a second one could not change the order.
func (o *Order) addKeyNumber() {
	stem := slices.IndexFunc(o.fields, func(f sortField) bool { return f.name == keyStem })
	if stem < 0 {
		return
	}
	number := o.fields[stem]
	number.name = keyNumber
	o.fields = slices.Insert(o.fields, stem+1, number)
}

// ResolveForLongListing is called instead of ResolveKeyProperties for list --long, which shows the
// properties as columns. For rev, age and time a field still takes precedence, because scripts rely
// on that order.
func (o *Order) ResolveForLongListing(ctx context.Context, s *session.Session, sel *query.Selector) error {
	namesRev := false
	for i, f := range o.fields {
		switch property := keyProperty(f.name); property {
		case keySize, keyExpiry:
			o.fields[i].name = property
		case keyRev:
			namesRev = true
		}
	}
	if namesRev {
		if err := o.ResolveKeyProperties(ctx, s, sel, ""); err != nil {
			return err
		}
	}
	return o.resolveKeyTime(ctx, s, *sel)
}

// resolveKeyTime makes age and time refer to the last change of the key, unless a value has such a
// field. The values that --where leaves out count too, because they prove that the field is meant.
func (o *Order) resolveKeyTime(ctx context.Context, s *session.Session, sel query.Selector) error {
	sel.Where = nil
	for i, f := range o.fields {
		if f.name != "age" && f.name != "time" {
			continue
		}
		isField, err := hasField(ctx, s, &sel, f.name)
		if err != nil {
			return err
		}
		if isField {
			continue
		}

		o.fields[i].name = keyTime
		if f.name == "age" { // The latest time is the lowest age.
			o.fields[i].descending = !f.descending
		}
	}
	return nil
}

// hasField reports whether a selected value has a field. It ignores --limit.
func hasField(ctx context.Context, s *session.Session, sel *query.Selector, name string) (exists bool, err error) {
	search := query.FieldJob([]string{name}, func(_ *engine.Entry, fields []field.Value) error {
		exists = fields[0].Kind != field.Missing
		if exists {
			return query.ErrEnough
		}
		return nil
	})
	err = query.Run(ctx, s, "list", sel, search, func(r *engine.Range) { r.Limit = 0 })
	return exists, err
}
