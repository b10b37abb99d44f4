package remote

import "kvsh/engine"

// An Overwrite describes a transaction that gives keys the values of an input, as import and
// restore do.
//
// A transaction on a server normally runs again if a key that it has read changes or expires before
// the commit. But this kind reads keys only to skip those that need no write. So it need not run
// again if a key expires, or if someone changes a key that it writes anyway, or would skip anyway.
type Overwrite struct {
	// LeavesAlone reports whether the transaction would skip a key whatever its value. It may be nil.
	LeavesAlone func(key string) bool
}

// An OverwriteTx is the transaction that a Store passes to the callback of Update or LoadComputed.
type OverwriteTx interface {
	// MeanToOverwrite makes the transaction commit as an Overwrite. isProtected reports whether a
	// value, such as a secret, must not be replaced unless the transaction has seen it.
	MeanToOverwrite(o *Overwrite, isProtected func(value []byte) bool)
}

// Ignores reports whether the transaction can still commit after someone else has changed a key
// that it has read. e is the new version of the key, and isOverwritten says whether the transaction
// writes that key. isProtected is the argument of MeanToOverwrite.
func (o *Overwrite) Ignores(e engine.Entry, isOverwritten bool, isProtected func(value []byte) bool) bool {
	if isOverwritten {
		// If the key has become a secret, run again, so that the check against replacing a secret
		// with plain text sees it.
		return !isProtected(e.Value)
	}
	return o.LeavesAlone != nil && o.LeavesAlone(e.Key)
}
