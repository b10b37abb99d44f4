package jsonfile

import (
	"strings"
	"testing"

	"kvsh/format/files/internal/codec"
)

// Searching for the end of the line before each object would take quadratic time. If only the first object causes a search,
// the last one is not taken for a whole line.
func TestObjectsInOneLine(t *testing.T) {
	r := &jsonReader{Job: codec.NewJob(strings.NewReader("{}{}{}\n{}\n"), &codec.Options{})}
	for i, want := range []bool{false, false, false, true} {
		r.peek()
		n, isWholeLine, err := r.nextValue()
		if n != 2 || isWholeLine != want || err != nil {
			t.Fatalf("nextValue() for object %d = %d, %v, %v, want 2, %v, nil", i, n, isWholeLine, err, want)
		}
		r.In.Consume(n)
	}
}
