package session

import (
	"context"

	"kvsh/engine/history"
)

// DescribeGaps returns one sentence for each gap that repairs have left in the history of a store.
func DescribeGaps(ctx context.Context, store history.Store) (texts []string) {
	for _, gap := range gapsOf(ctx, store) {
		texts = append(texts, describeLoss(gap))
	}
	return texts
}
