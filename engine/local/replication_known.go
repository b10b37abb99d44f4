package local

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// If the disk of a replica is not mounted, its path looks like the place for a new one. So a
// database remembers the replicas that SendTo has reached. Each has an empty file in
// manifest.LocksDir, named after a hash of the replica's name.
const knownReplicaPrefix = ".replica-"

// ErrReplicaMissing is returned by SendTo if a replica that it has reached before is gone.
var ErrReplicaMissing = errors.New("the replica of earlier sends is missing")

// SendTo is Send with answers, for a replica that has a name, such as its path. The database
// remembers the name if this process may write to it. If the receiver of a later call with that
// name has no database, SendTo returns ErrReplicaMissing, unless create is set.
//
// Unlike Send, it notices that the receiver has exited without answering even if the stream goes
// through a filter such as pv.
func (db *DB) SendTo(ctx context.Context, name string, create bool, to io.Writer, answers io.Reader, follow bool) (engine.Rev, error) {
	s := db.newSender(to, answers, follow)
	s.probes = true
	sum := sha256.Sum256([]byte(name))
	file := ospath.Join(manifest.LocksDir, knownReplicaPrefix+hex.EncodeToString(sum[:8]))
	if _, err := s.db.dir.Stat(file); err == nil {
		s.needsReplica = !create
	} else {
		// A send needs only to read, so it does not fail if the file cannot be written.
		s.onReplica = func() { _ = s.db.rememberReplica(ctx, file) }
	}
	return s.send(ctx, answers)
}

// rememberReplica creates the file of a known replica.
func (db *DB) rememberReplica(ctx context.Context, file string) error {
	done, err := db.beginCall(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := db.checkWritable(); err != nil {
		return err
	}

	if err := manifest.MakeFolders(db.dir, manifest.LocksDir); err != nil {
		return err
	}
	if err := vfs.WriteNew(db.dir, file, nil); err != nil {
		return err
	}
	return errors.Join(db.dir.SyncDir(manifest.LocksDir), db.dir.SyncDir("."))
}
