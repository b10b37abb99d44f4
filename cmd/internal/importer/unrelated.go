package importer

import (
	"errors"
	"strings"

	"kvsh/engine/history"
	"kvsh/format/field"
)

// With --delete, an input that has none of the stored keys deletes them all. That is right for a
// feed of today's alerts, and wrong if the user has named the wrong database or forgotten
// --add-prefix. The fields tell the two apart: the versions of a feed have records of one kind.

// maxShapeFields limits the memory of a shape. Only objects that are used as maps have that many
// names.
const maxShapeFields = 100_000

// A shape says what kinds of values an input has.
type shape struct {
	fields               map[string]bool // the top-level names of its objects
	hasObjects, hasPlain bool
}

func (s *shape) add(value []byte) {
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

// findUnrelated returns the first key that the plan deletes and whose value does not resemble the
// values that it adds, or "".
func (p *Plan) findUnrelated() (key string, err error) {
	input := shape{fields: map[string]bool{}}
	err = p.Each(func(_ string, d history.Difference) error {
		if d.New != nil {
			input.add(d.New.Value)
		}
		return nil
	})
	if err != nil {
		return "", err
	}

	err = p.Each(func(_ string, d history.Difference) error {
		if d.New != nil || input.resembles(d.Old.Value) {
			return nil
		}
		key = strings.Clone(d.Key)
		return errStopped
	})
	if errors.Is(err, errStopped) {
		err = nil
	}
	return key, err
}
