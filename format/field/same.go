package field

import "bytes"

// Same reports whether two JSON values differ only in white space, or are the same string or number
// in two spellings, such as 1.5 and 1.50. Inside an object or array, spelling and order do matter.
// Both values must be valid JSON without surrounding white space.
func Same(a, b []byte) bool {
	kind := KindOf(a[0])
	switch {
	case kind != KindOf(b[0]):
		return false
	case bytes.Equal(a, b):
		return true
	case kind == Number:
		return SameNumber(a, b)
	case kind == String:
		return bytes.Equal(Value{String, a}.Text(), Value{String, b}.Text())
	}
	return bytes.Equal(Compact(a), Compact(b))
}

// SameNumber reports whether two texts are numbers with exactly the same value, as 1.50 and +1.5
// are.
func SameNumber(a, b []byte) bool {
	var x, y decimal
	return x.parse(a) && y.parse(b) && x.compare(&y) == 0
}
