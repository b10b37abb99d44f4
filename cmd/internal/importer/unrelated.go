package importer

import (
	"errors"
	"strings"

	"kvsh/engine/history"
	"kvsh/format/field"
)

// With --delete, an input that has none of the stored keys deletes them all. That is right for a
// feed of today's alerts, and wrong if the user has named the wrong database or forgotten
// --add-prefix. The fields tell the two apart: the versions of a feed have records of one kind. So
// do the keys: a feed does not replace user:1 by 1.

// These limit the memory of a shape.
const (
	maxShapeFields = 100_000 // Only objects that are used as maps have that many names.
	maxShapeKeys   = 100_000 // The first keys stand for the rest.
)

// prefixEnds are the characters in which a forgotten prefix may end.
const prefixEnds = ":/._-"

// A shape says what kinds of keys and values an input has.
type shape struct {
	keys                 map[string]bool // without Options.AddPrefix
	fields               map[string]bool // the top-level names of its objects
	hasObjects, hasPlain bool
}

func (s *shape) add(key string, value []byte) {
	if len(s.keys) < maxShapeKeys {
		s.keys[strings.Clone(key)] = true
	}
	isObject := field.Members(value, func(quoted, _ []byte) {
		name := nameOf(quoted)
		if len(s.fields) < maxShapeFields && !s.fields[string(name)] {
			s.fields[string(name)] = true
		}
	})
	s.hasObjects = s.hasObjects || isObject
	s.hasPlain = s.hasPlain || !isObject
}

// resembles reports whether a stored value could be from an earlier version of the input. An object
// must share a field with it, unless the object is empty. All other values count as alike.
func (s *shape) resembles(value []byte) bool {
	hasFields, sharesField := false, false
	isObject := field.Members(value, func(quoted, _ []byte) {
		hasFields = true
		sharesField = sharesField || s.fields[string(nameOf(quoted))]
	})
	switch {
	case !isObject:
		return s.hasPlain
	case !hasFields:
		return s.hasObjects
	}
	return sharesField
}

// prefixIn returns what a stored key has before a key of the input, or "".
func (s *shape) prefixIn(key string) string {
	for i := 2; i < len(key); i++ {
		if strings.IndexByte(prefixEnds, key[i-1]) >= 0 && s.keys[key[i:]] {
			return key[:i]
		}
	}
	return ""
}

// findUnrelated sets UnrelatedKey and ForgottenPrefix. All keys of the plan start with addPrefix.
func (p *Plan) findUnrelated(addPrefix string) error {
	input := shape{keys: map[string]bool{}, fields: map[string]bool{}}
	err := p.Each(func(_ string, d history.Difference) error {
		if d.New != nil {
			input.add(strings.TrimPrefix(d.Key, addPrefix), d.New.Value)
		}
		return nil
	})
	if err != nil {
		return err
	}

	err = p.Each(func(_ string, d history.Difference) error {
		if d.New != nil {
			return nil
		}
		if !input.resembles(d.Old.Value) {
			p.UnrelatedKey = strings.Clone(d.Key)
			return errStopped
		}
		if prefix := input.prefixIn(strings.TrimPrefix(d.Key, addPrefix)); prefix != "" {
			p.UnrelatedKey = strings.Clone(d.Key)
			p.ForgottenPrefix = p.UnrelatedKey[:len(addPrefix)+len(prefix)]
			return errStopped
		}
		return nil
	})
	if errors.Is(err, errStopped) {
		return nil
	}
	return err
}
