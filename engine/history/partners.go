package history

import (
	"context"
	"time"
)

// A Partner is another store that a store has synced with.
type Partner struct {
	Name     string    `json:"name"`
	LastSync time.Time `json:"last_sync"` // the end of the last successful sync
}

// A PartnerLog is a Store that remembers its sync partners. The log is kept outside the transactions, so that a sync without
// changes makes no commit. It is only informative: it is not part of a backup, and sync does not depend on it.
type PartnerLog interface {
	// RecordSync notes that a sync with a partner has just succeeded.
	RecordSync(ctx context.Context, partner string) error

	// Partners returns the partners, in no particular order.
	Partners(ctx context.Context) ([]Partner, error)
}
