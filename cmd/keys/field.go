package keys

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/quote"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// A fieldFlag is the --field of get, set, incr and del: the path of one field in a JSON value. If it is empty, its
// methods work on the whole value, so each command has one code path for both.
type fieldFlag string

// errNoField matches the answer "no" for a key that exists, but lacks the field.
var errNoField = errors.New("field not found")

// notFound converts an error of package field for a command that needs the field to exist.
func (f fieldFlag) notFound(err error) error {
	text := "no field " + quote.Word(string(f))
	switch {
	case errors.Is(err, field.ErrNotJSON):
		text += ": " + err.Error()
	case !errors.Is(err, field.ErrMissing):
		return f.refusal(err)
	}
	return &exit.Error{Code: exit.No, Msg: text, Err: errNoField}
}

// refusal converts an error of package field into a usage error.
func (f fieldFlag) refusal(err error) error {
	if e := (*exit.Error)(nil); err == nil || errors.As(err, &e) {
		return err
	}
	return exit.Usagef("field %s: %v", quote.Word(string(f)), err)
}

// read returns the field of a value. A string loses its quotes, unless asJSON is set.
func (f fieldFlag) read(value []byte, asJSON bool) ([]byte, error) {
	if f == "" {
		return value, nil
	}
	if err := secret.Refuse(value); err != nil {
		return nil, err
	}
	v, err := field.Get(value, string(f))
	switch {
	case err != nil:
		return nil, f.notFound(err)
	case asJSON:
		return v.Raw, nil
	}
	return v.Text(), nil
}

// put changes the field in the value of old, or in an empty object if the key does not exist.
func (f fieldFlag) put(old engine.Entry, exists bool, change func(field.Value) ([]byte, error)) ([]byte, error) {
	if err := secret.Refuse(old.Value); err != nil {
		return nil, err
	}
	if !exists {
		old.Value = []byte("{}")
	}
	value, err := field.Put(old.Value, string(f), change)
	return value, f.refusal(err)
}

// set returns the value of old with the field replaced by text, which is JSON if isJSON is set and otherwise a string.
func (f fieldFlag) set(old engine.Entry, exists bool, text []byte, isJSON bool) ([]byte, error) {
	if f == "" {
		return text, nil
	}
	return f.put(old, exists, func(current field.Value) ([]byte, error) {
		switch {
		case !utf8.Valid(text):
			return nil, exit.Usagef("the value is not valid UTF-8, which JSON cannot hold")
		case isJSON:
			v := field.Parse(text)
			if v.Kind == field.Text {
				return nil, errNotJSON(text)
			}
			return v.Raw, nil
		case current.Kind != field.Missing && current.Kind != field.Null && current.Kind != field.String:
			return nil, f.wouldBecomeString(current.Kind, text)
		}
		return field.Quote(string(text)), nil
	})
}

// errSameType matches the refusal to replace a number with the text of a number, or a boolean with the text of a boolean.
var errSameType = errors.New("the value has the type of the field")

// wouldBecomeString returns the refusal to replace a field of another kind with the string text.
func (f fieldFlag) wouldBecomeString(kind field.Kind, text []byte) error {
	e := exit.Usagef("field %s is %s, and would become a string", quote.Word(string(f)), kind.Describe())
	if kind == field.List {
		return e.WithHint("add --append to add an element, or --parse to replace the whole array")
	}
	if kind != field.Object && field.Parse(text).Kind == kind {
		e.Err = errSameType
	}
	return e.WithHint(`add --parse to write JSON, such as 5433, true or '"a string"'`)
}

// append returns the value of old with text as a new last line, or as a new last element of the array in the field. A field
// that is missing or null counts as an empty array.
func (f fieldFlag) append(old engine.Entry, exists bool, text []byte, isJSON bool) ([]byte, error) {
	if f == "" {
		return appendLine(old.Value, text)
	}
	return f.put(old, exists, func(array field.Value) ([]byte, error) {
		if array.Kind == field.Missing || array.Kind == field.Null {
			array = field.Parse([]byte("[]"))
		}
		if array.Kind != field.List {
			return nil, exit.Usagef("field %s is %s, not an array", quote.Word(string(f)), array.Kind.Describe())
		}
		length := len(slices.Collect(array.Elements()))
		return fieldFlag(strconv.Itoa(length)).set(engine.Entry{Value: array.Raw}, true, text, isJSON)
	})
}

// appendLine returns value with one more line. A JSON record may grow into JSON Lines, but any other text would ruin it.
func appendLine(value, line []byte) ([]byte, error) {
	switch {
	case secret.Is(value):
		return nil, secret.ErrSecret
	case kindOfValue(value) == field.Object && !format.IsJSON(line):
		return nil, exit.Usagef("the value is a JSON object, and a line of text would make it invalid").
			WithHint("add -F FIELD to append to an array in the object")
	case kindOfValue(value) == field.List && !format.IsJSON(line):
		return nil, exit.Usagef("the value is a JSON array, and a line of text would make it invalid").
			WithHint(`to add an element, use edit KEY -- jq -c '. + ["TEXT"]'`)
	case len(value) > 0:
		value = withNewline(value)
	}
	return slices.Concat(value, withNewline(line)), nil
}

// withNewline ends text with a newline, as echo >> does. Without one, read and wc -l would miss the last line.
func withNewline(text []byte) []byte {
	return slices.Concat(bytes.TrimSuffix(text, []byte("\n")), []byte("\n"))
}

// kindOfValue returns the JSON type of a whole value. Like --field, it ignores a byte order mark.
func kindOfValue(value []byte) field.Kind {
	return field.Parse(bytes.TrimPrefix(value, []byte("\ufeff"))).Kind
}

// errNotJSON says where and why text is not JSON.
func errNotJSON(text []byte) error {
	cause := ""
	var syntax *json.SyntaxError
	if errors.As(json.Unmarshal(text, new(json.RawMessage)), &syntax) {
		cause = fmt.Sprintf(": %v at byte %d", syntax, syntax.Offset)
	}
	return exit.Usagef("--parse: %s is not JSON%s", quote.Word(string(text)), cause).
		WithHint(`a JSON string needs double quotes, as in '"dark"'; without --parse, the value is a string`)
}

// add returns the value of old with n added to the integer in the field, and the sum. A field that is missing or null
// counts as 0, and an integer in a string stays in a string.
func (f fieldFlag) add(old engine.Entry, exists bool, n int64) (value []byte, sum int64, err error) {
	if err := secret.Refuse(old.Value); err != nil {
		return nil, 0, err
	}
	if f == "" {
		sum = n
		if exists {
			sum, err = addInteger(trimNewline(old.Value), n)
		}
		return strconv.AppendInt(nil, sum, 10), sum, err
	}
	value, err = f.put(old, exists, func(current field.Value) (text []byte, err error) {
		number := trimNewline(current.Text())
		switch {
		case current.Kind == field.Missing || current.Kind == field.Null:
			sum = n
		case !field.IsNumber(number): // an identifier such as "007" would lose its zeros
			err = errNotInteger(current.Text())
		default:
			sum, err = addInteger(number, n)
		}
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", quote.Word(string(f)), err)
		}
		if current.Kind == field.String {
			return field.Quote(strconv.FormatInt(sum, 10)), nil
		}
		return strconv.AppendInt(nil, sum, 10), nil
	})
	return value, sum, err
}

// delete removes the field from the value of e, or the whole key.
func (f fieldFlag) delete(tx engine.Tx, e engine.Entry) error {
	if f == "" {
		return tx.Delete(e.Key)
	}
	if err := secret.Refuse(e.Value); err != nil {
		return err
	}
	value, err := field.Delete(e.Value, string(f))
	if err != nil {
		return f.notFound(err)
	}
	return (&engine.Write{Key: e.Key, Value: value, Expires: e.Expires}).Apply(tx)
}

// isAbsent reports whether err says that a key or its field does not exist.
func isAbsent(err error) bool {
	return errors.Is(err, engine.ErrNotFound) || errors.Is(err, errNoField)
}
