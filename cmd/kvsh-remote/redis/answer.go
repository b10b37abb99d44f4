package redis

import (
	"fmt"
	"strings"

	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
)

// items is a target of decode that takes a list apart. It has a target for each of the first items, or nil to skip one.
type items []any

// decode stores an answer in a target, like Scan in database/sql. The answer may come from any program, so decode returns an error
// if it does not fit. A *uint64 or *engine.Rev also accepts a number as text, and nil as 0.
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
	case *engine.Stamp: // See stampText.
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
