// Package search runs regular expressions: with a prefilter, and only until a context ends.
package search

import (
	"regexp"
	"sync"
)

// Lazy returns a function that compiles a pattern at its first call, so that the program starts
// quickly. The pattern ignores case, and its dot matches a newline.
func Lazy(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?is)` + pattern) })
}
