package session

import (
	"context"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// EmptyTargetError returns the refusal of a restore or a send to the directory at path, if the
// database there has never been written to. Otherwise it returns nil. kvsh does not replace such a
// database unasked, because a program may be about to write to it. name is how the message refers
// to the directory.
func EmptyTargetError(ctx context.Context, path, name string) error {
	if !dbpath.IsDatabase(path) {
		return nil
	}
	db, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		return nil
	}
	defer db.Close()
	// If the database cannot tell where its log should end, it may have lost writes, and only look
	// empty.
	if !dbconn.IsUnwritten(ctx, db) || db.EndUnknown() {
		return nil
	}

	// Advise removing the directory only if it is certain to hold nothing else: no uncommitted
	// writes, and no files of other programs.
	refusal := exit.Refusedf("the target %s exists, but is empty", name)
	remnants, remnantsErr := repair.Remnants(ctx, nil, path)
	otherFiles, filesErr := manifest.CheckPlain(vfs.At(vfs.OS, path))
	switch {
	case remnantsErr != nil || len(remnants) > 0:
		return refusal.WithHint("move the target away, and try again; log --uncommitted shows its writes that were cut off")
	case filesErr != nil || len(otherFiles) > 0:
		return refusal.WithHint("move the target away, and try again; its directory also has files that are not kvsh's")
	}
	return refusal.WithHint("nothing has ever been written to the target, so you can remove it, and try again")
}
