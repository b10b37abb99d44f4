package syncer

import (
	"reflect"
	"testing"
)

// A version vector that ends within a span counts as missing.
func TestTruncatedVersionVector(t *testing.T) {
	whole := versionVector{writer: 7, ancestors: []span{{first: 1000, last: 2000, writer: 8, tieBreaker: 9}}}
	packed := whole.pack()
	if got := packed.unpack(); !reflect.DeepEqual(got, whole) {
		t.Fatalf("unpack() = %v, want %v", got, whole)
	}

	const spanStart = writerSize + 1
	for size := spanStart + 1; size < len(packed); size++ {
		if got := packed[:size].unpack(); !reflect.DeepEqual(got, versionVector{}) {
			t.Errorf("unpack() of %d bytes = %v, want an empty vector", size, got)
		}
	}
}
