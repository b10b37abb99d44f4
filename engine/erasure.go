package engine

// An Erasure records that forget has erased values of a key. A read of these revisions does not find the key, although it
// existed: its value is unknown.
type Erasure struct {
	Family, Key string
	First, Last Rev // the first and the last revision that wrote an erased value
	End         Rev // the first revision at which the state of the key is known again
}

// Hides reports whether the value of the key at a revision is unknown.
func (e Erasure) Hides(rev Rev) bool { return e.First <= rev && rev < e.End }
