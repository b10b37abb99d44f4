package session

import (
	"context"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/quote"
	"kvsh/engine/local"
	"kvsh/engine/repair"
)

// EmptyTargetError returns the refusal of a restore or a send to the directory at path, if the
// database there has never been written to. Otherwise it returns nil. kvsh does not replace such a
// database unasked, because a program may be about to write to it.
func EmptyTargetError(ctx context.Context, path string) error {
	if !dbpath.IsDatabase(path) {
		return nil
	}
	db, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		return nil
	}
	defer db.Close()
	if !dbconn.IsUnwritten(ctx, db) || db.EndUnknown() {
		return nil
	}

	refusal := exit.Refusedf("%s exists, but is empty", quote.Word(path))
	remnants, err := repair.Remnants(ctx, nil, path)
	if err != nil || len(remnants) > 0 {
		refusal.DB = path
		return refusal.WithHint("move it away, and try again; to see its uncommitted writes", "log", "--uncommitted")
	}
	return refusal.WithHint("nothing has ever been written to it, so you can remove that directory, and try again")
}
