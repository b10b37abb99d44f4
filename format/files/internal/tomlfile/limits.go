package tomlfile

import "runtime/debug"

// A table can be continued anywhere, so the whole file becomes a tree, which can take 170 times as
// much memory as the text. These limits keep an import below 256 MB.
const (
	maxSize   = 8 << 20 // bytes
	smallSize = 1 << 20 // bytes up to which a file may have any number of items
	maxItems  = 500_000
)

// exceededLimit says why text is too large to be parsed, or returns "".
func exceededLimit(text []byte) string {
	switch {
	case len(text) > maxSize:
		return "the file is larger than 8 MiB, the limit for TOML"
	case len(text) > smallSize && countItems(text) > maxItems:
		return "the file has more than 500,000 items, the limit for TOML above 1 MiB"
	}
	return ""
}

// freeGarbage ends a step that has read size bytes. After a large step, the collector would let the
// heap grow to twice the size of data that is no longer needed.
func freeGarbage(size int) {
	if size > smallSize {
		debug.FreeOSMemory()
	}
}

// countItems counts the names and the array elements in text. Each part of a dotted name counts.
func countItems(text []byte) (n int) {
	var at position
	var previous byte // the last token, apart from comments and line feeds
	for token := range tokens(text) {
		if token != '#' && token != '\n' {
			followsSeparator := previous == '[' || previous == ','
			startsElement := at.inArray() && followsSeparator && token != ']'
			endsHeader := token == ']' && previous != ']'
			endsName := !at.inValue && (token == '=' || token == '.' || endsHeader)
			if startsElement || endsName {
				n++
			}
			previous = token
		}
		at.advance(token)
	}
	return n
}
