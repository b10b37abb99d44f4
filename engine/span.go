package engine

// A Span selects values of one key that are to be erased: those that the revisions from First to
// Last, both inclusive, have written.
type Span struct {
	Family, Key string

	// If First is 0, the span is the whole past of the key up to Last. That includes the values
	// that have lost a sync conflict.
	First, Last Rev

	// Keep is a revision in the span whose value stays, or 0 if there is none.
	Keep Rev

	// IsEncrypted means that the values are erased because the newest one was encrypted, which
	// nobody has confirmed. An old copy of a replica then keeps a current value from another commit.
	IsEncrypted bool
}
