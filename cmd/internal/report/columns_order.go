package report

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"

	"github.com/spf13/cobra"
)

// keySize and keyExpiry name what a key has apart from its value. No field on a command line can have these names.
const (
	keySize   = "\x00size"
	keyExpiry = "\x00expires"
)

// keyProperty returns keySize for size, keyExpiry for expires, and otherwise "".
func keyProperty(name string) string {
	switch name {
	case "size":
		return keySize
	case "expires":
		return keyExpiry
	}
	return ""
}

// An Order says how --sort arranges the entries. The zero Order leaves them in the order of their keys.
type Order struct {
	by []sortField
}

type sortField struct {
	name       string
	descending bool
	argument   int // which --sort it came from

	// literal marks a whole argument such as "City, State" or "-x", which may be the name of one field. It comes before
	// the fields that the argument would otherwise list, and has no effect if no value has such a field.
	literal bool

	seen       bool
	mix        field.Mix
	misordered field.Tally // texts that look like dates, amounts or versions
}

// Bind declares --sort.
func (o *Order) Bind(c *cobra.Command) {
	c.Flags().Func("sort", "sort by `FIELDS`, such as city,-total (- for descending); repeatable", o.add)
}

func (o *Order) add(text string) error {
	argument := len(o.by)
	if strings.Contains(text, ",") || strings.HasPrefix(text, "-") {
		o.by = append(o.by, sortField{name: text, argument: argument, literal: true})
	}
	for name := range strings.SplitSeq(text, ",") {
		name, descending := strings.CutPrefix(name, "-")
		if name == "" {
			return session.Usagef("a name is empty")
		}
		o.by = append(o.by, sortField{name: name, descending: descending, argument: argument})
	}
	return nil
}

// IsSet reports whether --sort was given.
func (o *Order) IsSet() bool { return len(o.by) > 0 }

// PreferKeyProperties makes size and expires refer to the key's size and expiry, even if values have such fields.
func (o *Order) PreferKeyProperties() {
	for i, f := range o.by {
		if property := keyProperty(f.name); property != "" {
			o.by[i].name = property
		}
	}
}

// resolve makes size and expires refer to the key's size and expiry, unless a selected value has such a field.
func (o *Order) resolve(ctx context.Context, s *session.Session, sel *query.Selector) error {
	for i, f := range o.by {
		property := keyProperty(f.name)
		if property == "" {
			continue
		}
		set, isField := field.NewSet(f.name), false
		err := query.Scan(ctx, s, "list", sel, func(e *engine.Entry) error {
			isField = set.Find(e.Key, e.Value)[0].Kind != field.Missing
			if isField {
				return query.ErrEnough
			}
			return nil
		}, func(r *engine.Range) { r.Limit = 0 })
		if err != nil {
			return err
		}
		if !isField {
			o.by[i].name = property
		}
	}
	return nil
}

// shown returns the names of the fields that people should see beside the keys.
func (o *Order) shown(s *session.Session) (names []string) {
	for _, f := range o.by {
		if f.seen && s.ForPeople() && !slices.Contains(names, f.name) {
			names = append(names, f.name)
		}
	}
	return names
}

// A sortedEntry is an entry with a sort key for each field of the order.
type sortedEntry struct {
	engine.Entry
	keys []field.SortKey
}

// Scan calls f with the selected entries in this order. Entries without a field come last, and ties are in the order of
// their keys. --reverse and --limit apply to the sorted entries.
func (o *Order) Scan(ctx context.Context, s *session.Session, sel *query.Selector, f func(*engine.Entry) error) error {
	r, err := sel.Resolve(ctx)
	if err != nil {
		return err
	}
	for i := range o.by {
		o.by[i].descending = o.by[i].descending != r.Reverse
	}
	limit := r.Limit
	r.Reverse, r.Limit, r.Borrow = false, 0, true
	p := s.StartProgress("list")
	defer p.End()
	err = s.ViewAt(p.Context(ctx), sel.At, func(tx engine.Tx) error {
		all, err := o.sort(sel.Filter(ctx, p.Scanning(tx)), r, limit)
		if err != nil {
			return err
		}
		if name := o.unseen(); name != "" && len(all) > 0 {
			return query.NoField(s, name, "has")
		}
		for _, e := range all {
			if err := f(&e.Entry); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		o.warn(s)
	}
	return err
}

// sort returns the first limit entries, or all if limit is 0. They are borrowed from tx.
func (o *Order) sort(tx engine.Tx, r engine.Range, limit int) (all []*sortedEntry, err error) {
	var names []string
	for _, f := range o.by {
		names = append(names, f.name)
	}
	set := field.NewSet(names...)
	var next, cutoff *sortedEntry // entries after cutoff cannot be among the first limit
	for e, err := range tx.Scan(r) {
		if err != nil {
			return nil, err
		}
		if next == nil {
			next = &sortedEntry{keys: make([]field.SortKey, len(o.by))}
		}
		next.Entry = e
		for i, v := range set.Find(e.Key, e.Value) {
			next.keys[i] = o.by[i].key(&next.Entry, v)
		}
		if cutoff != nil && o.compare(next, cutoff) > 0 {
			continue
		}
		all, next = append(all, next), nil
		if limit > 0 && (len(all)-1000)/2 > limit {
			slices.SortFunc(all, o.compare)
			all, cutoff = all[:limit], all[limit-1]
		}
	}
	slices.SortFunc(all, o.compare)
	if limit > 0 {
		all = all[:min(limit, len(all))]
	}
	return all, nil
}

// key returns the sort key of an entry whose value has v in this field.
func (f *sortField) key(e *engine.Entry, v field.Value) field.SortKey {
	switch f.name {
	case keySize:
		f.seen = true
		return field.IntSortKey(e.Size)
	case keyExpiry:
		f.seen = true
		return field.TimeSortKey(e.Expires)
	}
	key := field.NewSortKey(v, f.descending)
	f.seen = f.seen || v.Kind != field.Missing
	if key.Class != field.EmptyClass {
		f.mix[key.Class].Add(e.Key, v)
	}
	if key.Misorders() {
		f.misordered.Add(e.Key, v)
	}
	return key
}

func (o *Order) compare(a, b *sortedEntry) int {
	for i := range o.by {
		if order := a.keys[i].Compare(&b.keys[i], o.by[i].descending); order != 0 {
			return order
		}
	}
	return strings.Compare(a.Key, b.Key)
}

// unseen returns the name of a field that no value has, or "".
func (o *Order) unseen() string {
	for _, f := range o.by {
		whole := o.by[f.argument]
		if !f.seen && !f.literal && !(whole.literal && whole.seen) {
			return f.name
		}
	}
	return ""
}

// warn tells the user about fields whose values are not all numbers, all times or all texts, or whose order as text is
// probably not the order that was meant.
func (o *Order) warn(s *session.Session) {
	for _, f := range o.by {
		if 2*f.misordered.N > f.mix[field.TextClass].N {
			s.Note(fmt.Sprintf("dates, amounts and versions in this form are sorted as text, where 10 comes before 9; that affects %s of %s%s",
				format.HumanPlural(f.misordered.N, "value"), session.Quoted(f.name), query.Example(f.misordered)))
		}
		class := f.mix.Commonest()
		if others := f.mix.Except(class); others.N > 0 {
			s.Note(fmt.Sprintf("%s is mostly of type %s, apart from %s%s; numbers sort before times, and times before text",
				session.Quoted(f.name), class, format.HumanPlural(others.N, "value"), query.Example(others)))
		}
	}
}
