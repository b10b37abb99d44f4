package query

import (
	"context"
	"fmt"
	"iter"
	"testing"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/secret"
)

// A valuesTx is a transaction whose scans yield fixed values.
type valuesTx struct {
	engine.Tx
	values []string
}

func (t valuesTx) Scan(engine.Range) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		for i, v := range t.values {
			if !yield(engine.Entry{Key: fmt.Sprint("k", i), Value: []byte(v)}, nil) {
				return
			}
		}
	}
}

// A scan reports the secrets before the place where it stops, however far it has read ahead.
func TestScanReportsSkippedSecretsInOrder(t *testing.T) {
	// The first entries are handled directly. The rest share a batch, so all are read before any is used.
	const weight, before = 10 * entryWeight, 10*directBatches + 2
	tx := valuesTx{values: append(make([]string, before), secret.Marker+"x", "a", "b")}
	for _, cores := range []int{1, 7} {
		useCores(t, cores)
		for _, tt := range []struct {
			limit, stopAt, used int
			skipped             bool
		}{
			{stopAt: before, used: before},
			{limit: before, used: before},
			{stopAt: before + 1, used: before + 1, skipped: true},
			{limit: before + 1, used: before + 1, skipped: true},
			{used: before + 2, skipped: true},
		} {
			ctx, sel, used := WithBatchWeight(t.Context(), weight), Selector{skipSecrets: true}, 0
			err := Each(ctx, &session.Session{DB: new(dbconn.Conn)}, sel.Filter(ctx, tx), engine.Range{Limit: tt.limit}, Job[int]{
				NewWorker: func(context.Context) Worker[int] { return func([]*engine.Entry, []int) {} },
				Use: func(e *engine.Entry, _ *int) error {
					used++
					if used == tt.stopAt {
						return ErrEnough
					}
					return secret.Refuse(e.Value)
				},
			})
			if err != nil || used != tt.used || sel.skippedSecrets != tt.skipped {
				t.Errorf("%d cores: used %d, skipped %v, error %v; want %+v", cores, used, sel.skippedSecrets, err, tt)
			}
		}
	}
}
