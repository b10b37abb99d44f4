package changes

import (
	"context"
	"fmt"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
)

// If an erased version has replaced a value that stays, a delete takes its place in the history.
// People see such a version as erased. Programs get the delete, which they may replay, and a note.

// ErasedOp is what people see in place of the name of that delete.
const ErasedOp = "erased"

// ErasedVersions recognizes the deletes that stand for erased versions. The zero value is ready to
// use.
type ErasedVersions struct {
	isErased map[keyVersion]bool // nil until it is needed
	met      []string
}

type keyVersion struct {
	keyName
	rev engine.Rev
}

// Has reports whether the delete of a key at a revision stands for an erased version. store may be
// nil.
func (x *ErasedVersions) Has(ctx context.Context, store dbconn.Reader, family, key string, rev engine.Rev) bool {
	if x.isErased == nil && store != nil {
		x.isErased = make(map[keyVersion]bool)
		_ = store.View(ctx, func(tx engine.Tx) error { // After an error, the delete is shown.
			// The first and the last revision of an erasure wrote values, so neither is a real
			// delete.
			erasures, err := history.Erasures(tx)
			for _, e := range erasures {
				x.isErased[keyVersion{keyName{e.Family, e.Key}, e.First}] = true
				x.isErased[keyVersion{keyName{e.Family, e.Key}, e.Last}] = true
			}
			return err
		})
	}

	has := x.isErased[keyVersion{keyName{family, key}, rev}]
	if has {
		x.met = append(x.met, fmt.Sprintf("%s at revision %d", session.KeyName(family, key), rev))
	}
	return has
}

// Note names the versions that Has has recognized, unless the output is for people.
func (x *ErasedVersions) Note(s *session.Session) {
	if len(x.met) > 0 && !s.ForPeople() {
		s.Note("shown as deleted, because the value is erased: " + session.JoinFirst(x.met, int64(len(x.met))))
	}
}
