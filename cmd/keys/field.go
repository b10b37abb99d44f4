package keys

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// A fieldFlag is the --field of get, set, incr and del: the path of one field in a JSON value, such
// as db.port or tags.0. If it is empty, the methods read, set, append, add and delete work on the
// whole value, so each command has one code path for both cases.
//
// The methods that compute a new value take the key's current entry, old, and whether the key
// exists. They return the whole new value, and leave the write to the caller. A secret (an
// encrypted value) has no readable fields, and is refused if a field is named.
type fieldFlag string

// errNoField is wrapped by the error for a key that exists, but lacks the field.
var errNoField = errors.New("field not found")

// notFound converts an error of package field, for a command that needs the field to exist. A
// missing field, or a value without fields, gives exit status 1, like a missing key.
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

// refusal converts an error of package field into a usage error. If err is nil or already an
// *exit.Error, it is returned unchanged.
func (f fieldFlag) refusal(err error) error {
	if _, isExit := errors.AsType[*exit.Error](err); err == nil || isExit {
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

// put returns the value of old with the field replaced by the JSON text that change returns. If the
// key does not exist, put starts from an empty object. f must not be empty.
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

// set returns the value of old with the field replaced by text, which is JSON if isJSON is set.
// Otherwise replacement chooses its type.
func (f fieldFlag) set(old engine.Entry, exists bool, text []byte, isJSON bool) ([]byte, error) {
	if f == "" {
		return text, nil
	}
	value, err := parseFieldValue(text, isJSON)
	if err != nil {
		return nil, cmp.Or(secret.Refuse(old.Value), err)
	}
	return f.put(old, exists, func(current field.Value) ([]byte, error) { return f.replacement(current, value) })
}

// A fieldValue is a value that the user has given for a field.
type fieldValue struct {
	text   []byte // as it was given
	isJSON bool   // text is JSON, and not the content of a string
	json   []byte // as it is stored
}

func parseFieldValue(text []byte, isJSON bool) (fieldValue, error) {
	if !utf8.Valid(text) {
		return fieldValue{}, exit.Usagef("the value is not valid UTF-8, which JSON cannot hold")
	}
	if !isJSON {
		return fieldValue{text: text, json: field.Quote(string(text))}, nil
	}
	v := field.Parse(text)
	if v.Kind == field.Text {
		return fieldValue{}, errNotJSON(text)
	}
	return fieldValue{text: text, isJSON: true, json: v.Raw}, nil
}

// replacement returns the JSON that value stores in place of the field's current value. Only
// --parse changes the type of a field, and without it a new or null field becomes a string.
func (f fieldFlag) replacement(current field.Value, value fieldValue) ([]byte, error) {
	takesString := current.Kind == field.Missing || current.Kind == field.Null || current.Kind == field.String
	if value.isJSON || takesString {
		return value.json, nil
	}
	isScalar := current.Kind == field.Number || current.Kind == field.Bool
	if parsed := field.Parse(value.text); isScalar && parsed.Kind == current.Kind {
		return parsed.Raw, nil
	}

	e := exit.Usagef("field %s is %s, and would become a string", quote.Word(string(f)), current.Kind.Describe())
	if current.Kind == field.List {
		return nil, e.WithHint("set --append adds an element, and --parse replaces the whole array")
	}
	return nil, e.WithHint(`add --parse to write JSON, such as 5433, true or '"a string"'`)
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

		// Setting the index after the last element appends to the array.
		length := len(slices.Collect(array.Elements()))
		return fieldFlag(strconv.Itoa(length)).set(engine.Entry{Value: array.Raw}, true, text, isJSON)
	})
}

// appendLine returns value with one more line. If value is a JSON object or array, the line must be
// one too, as in JSON Lines. Any other text would ruin the value, and is refused.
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
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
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
		case !field.IsNumber(number):
			// ParseInt would accept an identifier such as "007", which would lose its zeros.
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

// delete writes e back to tx without the field, and keeps its TTL. If f is empty, it deletes the
// key.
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
