package remote

import (
	"kvsh/engine"
	"kvsh/format/secret"
)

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

// An OverwriteTx is a transaction on a server, as its Update and LoadComputed pass it to their
// functions.
type OverwriteTx interface {
	// MeanToOverwrite makes the transaction commit as an Overwrite.
	MeanToOverwrite(o *Overwrite)
}

// Ignores reports whether the transaction can still commit after someone else has changed a key
// that it has read. e is the new version of the key, and isOverwritten says whether the transaction
// writes that key.
func (o *Overwrite) Ignores(e engine.Entry, isOverwritten bool) bool {
	if isOverwritten {
		// If the key has become a secret, run again, so that the check against replacing a secret
		// with plain text sees it.
		return !secret.Is(e.Value)
	}
	return o.LeavesAlone != nil && o.LeavesAlone(e.Key)
}
