package redis

import (
	"fmt"
	"strings"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// items is a target for decode that takes a list apart. It holds a target for each of the first
// items of the list, or nil to skip an item. The list may be longer. For example, this decodes the
// first and the third item:
//
//	decode(answer, items{&rev, nil, &keys})
type items []any

// decode stores a Redis reply in target, like Scan in database/sql. A reply is a string, an int64,
// nil, or a []any of replies. The port may belong to something other than Redis, so a reply of the
// wrong type is an error. A target of an unsupported type causes a panic.
//
// A *uint64 or *engine.Rev also accepts a number as text. It gets 0 for nil, and for any other
// text.
func decode(answer, target any) (err error) {
	list, isList := answer.([]any)
	text, isText := answer.(string)

	fits := true
	switch target := target.(type) {
	case nil:
	case *any:
		*target = answer
	case *string:
		*target, fits = text, isText
	case *[]any:
		*target, fits = list, isList
	case *int64:
		*target, fits = answer.(int64)
	case *uint64:
		n, _ := answer.(int64)
		*target, fits = uint64(n), !isList
		if isText {
			*target = store.Number(text)
		}
	case *engine.Rev:
		return decode(answer, (*uint64)(target))
	case *engine.Stamp:
		// The timestamp of a commit is stored as two numbers; see stampText.
		high, low, _ := strings.Cut(text, " ")
		*target, fits = store.DecodeStamp(high, low), isText
	case *[]string:
		*target, fits = make([]string, len(list)), isList
		for i := 0; err == nil && i < len(list); i++ {
			err = decode(list[i], &(*target)[i])
		}
	case items:
		fits = isList && len(list) >= len(target)
		for i := 0; fits && err == nil && i < len(target); i++ {
			err = decode(list[i], target[i])
		}
	default:
		panic(fmt.Sprintf("decode: unknown target %T", target))
	}

	if !fits {
		return store.MalformedAnswer(fmt.Sprintf("unexpected %T", answer))
	}
	return err
}

// checkLength returns an error unless an answer is a list of at least n items.
func checkLength(answer any, n int) error { return decode(answer, make(items, n)) }

func isEmptyList(answer any) bool {
	list, ok := answer.([]any)
	return ok && len(list) == 0
}
