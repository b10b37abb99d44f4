package recovery

import (
	"context"
	"errors"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/serverbackup"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/remote"
)

// rescueReplica saves the database of a Redis replica that has lost its master to a file or to
// stdout. Other commands refuse to read such a replica, but it may have the last copy of the data.
// That data may be old, so the command still fails with cutOff, the error of the refused read.
func rescueReplica(ctx context.Context, s *session.Session, target string, o saveOptions, cutOff error) error {
	key := dbconn.OpenKey{Path: s.Path(), ReadOnly: true, Wait: s.Settings.EngineWait(), ReadsCutOffReplica: true}
	store, _, err := s.OpenStore(key, dbconn.ToRead)
	if err != nil {
		return err
	}
	defer store.Close()

	server, err := serverbackup.NewServer(ctx, store.(remote.Backups), key.Path)
	if errors.Is(err, engine.ErrNoDatabase) {
		// The master may well have the database.
		return &exit.Error{Err: cutOff, Hint: notice.Hint("the replica does not have this database, so there is nothing to rescue")}
	}
	if err != nil {
		return err
	}
	server.WithHistory = o.history

	to, err := parseEncryptTo(ctx, s, o.encryptTo)
	if err != nil {
		return err
	}
	if err := saveAs(ctx, s, server, target, o, to); err != nil {
		return err
	}
	if s.Settings.DryRun {
		return cutOff
	}
	return &exit.Error{Err: cutOff, Hint: notice.Hint("the snapshot was saved, but it may lack the newest writes")}
}
