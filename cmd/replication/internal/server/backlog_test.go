package server

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"kvsh/scripts/search"
)

func randomBytes(r *rand.Rand, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// TestBacklog: a backlog returns its bytes in order, and takes little more memory than they do.
func TestBacklog(t *testing.T) {
	sizes := []int{0, 1, 1000, chunkSize - 1, chunkSize, chunkSize + 1, 3 * chunkSize}
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		var b backlog
		var model bytes.Buffer
		for range 300 {
			size := sizes[r.IntN(len(sizes))]
			if r.IntN(3) > 0 {
				input := randomBytes(r, size)
				n, _ := b.fill(bytes.NewReader(input).Read)
				model.Write(input[:n])
			} else {
				got := make([]byte, size)
				got = got[:b.take(got)]
				if want := model.Next(size); !bytes.Equal(got, want) {
					t.Fatalf("take = %d bytes %.8x, want %d bytes %.8x", len(got), got, len(want), want)
				}
			}
			if spare := b.memory() - model.Len(); spare < 0 || spare >= 2*chunkSize {
				t.Fatalf("%d bytes take %d bytes of memory", model.Len(), b.memory())
			}
			if b.isEmpty() != (model.Len() == 0) {
				t.Fatalf("with %d bytes, isEmpty = %v", model.Len(), b.isEmpty())
			}
		}
	})
}
