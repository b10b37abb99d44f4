package view

import "kvsh/engine"

// The log record of a large commit, such as an import, does not contain its writes. It only refers
// to the tables that hold them, which may be huge. With the types in this file, the log command
// asks a local database about such a commit without reading all of it:
//
//   - A KeyFilter limits the keys that a watch reads.
//   - A Summarizer or a ReservedCounter counts writes instead of returning them.
//
// The reserved column families, whose names begin with a dot, hold kvsh's own data.

// A KeyFilter selects keys of one column family.
type KeyFilter struct {
	Family string
	Range  engine.Range // Only its bounds and its Match are used.
}

// A Summary describes writes of a large commit.
type Summary struct {
	Sets, Deletes int64

	// First has the first few sets and the first few deletes, in key order and without values.
	First []engine.Write
}

// A Summarizer describes large commits. Transactions on a local database implement it.
type Summarizer interface {
	// Summarize counts the selected writes of a large commit, and names up to maxNames of each kind.
	// It returns an error if one of those writes is damaged.
	//
	// A nil filter selects all writes outside the reserved families. Summarize then reads as little
	// as it can, so it may not notice damage.
	Summarize(rev engine.Rev, filter *KeyFilter, maxNames int) (Summary, error)
}

// A ReservedCounter counts writes to reserved families. Transactions on a local database implement it.
type ReservedCounter interface {
	// CountReserved counts the writes to reserved families in the tables of a large commit.
	CountReserved(rev engine.Rev) (int64, error)
}
