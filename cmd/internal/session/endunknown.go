package session

import (
	"context"
	"fmt"

	"kvsh/engine"
	"kvsh/engine/local"
)

// EndUnknownText says what follows from the loss of MARK, for a log that ends at rev.
func EndUnknownText(rev engine.Rev) string {
	return fmt.Sprintf("MARK cannot be read, so a loss of transactions after revision %d cannot be ruled out", rev)
}

// CompareHint follows EndUnknownText unless the user has already passed a backup.
const CompareHint = "; repair --from compares the database with a backup"

// WarnIfEndUnknown warns if the open database has lost MARK, so that its newest state may be out of date. It checks only
// once for each store.
func (s *Session) WarnIfEndUnknown(ctx context.Context) {
	db, ok := s.Store.(*local.DB)
	if !ok || s.Store == s.endChecked {
		return
	}
	s.endChecked = db
	if !db.EndUnknown() {
		return
	}
	if rev, _, err := db.Newest(ctx); err == nil { // otherwise the read reports the damage
		s.Warn(EndUnknownText(rev) + CompareHint)
	}
}
