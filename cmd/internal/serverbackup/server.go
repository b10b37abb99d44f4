package serverbackup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/serverid"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/local"
	"kvsh/engine/remote"
	"kvsh/engine/remote/transfer"
	"kvsh/engine/setting"
)

// A Server is a database on a server, as a source of snapshots. It implements backups.DB, and only
// reads, except in StoreIdentity.
type Server struct {
	remote.Backups
	WithHistory bool // its snapshots also hold its history

	// writerID is recorded as the author (the field Origin) of the commits in that history.
	writerID uint64

	identity manifest.Identity
	settings []manifest.Setting // the settings to record in its snapshots
	derived  string             // the identity for StoreIdentity to store; "" if the server has one
}

// NewServer returns the Server for the store at url. It fails if the database does not exist.
func NewServer(ctx context.Context, store remote.Backups, url string) (*Server, error) {
	text, syncID, err := store.Identity(ctx)
	if err != nil {
		return nil, err
	}
	id := serverid.Parse(text, syncID, url)

	// Use a manifest to encode the provenance and the settings as a directory would.
	var man manifest.Manifest
	man.SetProvenance(id.Location, id.Restored)
	settings, err := store.Settings(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range settings {
		if s.Name == setting.Acks {
			// The number suits only these servers. A restore takes it from the URL of its target.
			continue
		}
		stored, err := setting.Stored(s.Name, s.Value)
		if err != nil {
			return nil, err
		}
		man.Set(s.Name, stored)
	}

	server := &Server{Backups: store, writerID: cmp.Or(syncID, id.Copy), identity: id.Identity, settings: man.Settings}
	if text == "" {
		server.derived = id.String()
	}
	return server, nil
}

// StoreIdentity stores the derived identity of a database that has none, so that its series
// survives a sync and a change of hosts. It gives up after a second and ignores errors, because a
// backup must work with read access alone.
func (s *Server) StoreIdentity(ctx context.Context) {
	if s.derived == "" {
		return
	}
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	_ = s.SetIdentity(ctx, s.derived)
}

// Created returns the time at which the database was created or restored.
func (s *Server) Created() time.Time { return s.identity.Created }

// Provenance returns the location and the last restore that its snapshots record.
func (s *Server) Provenance() manifest.Provenance { return manifest.ProvenanceIn(s.settings) }

// Source returns the database ID and the copy ID, as its snapshots record them.
func (s *Server) Source() string { return s.identity.Source() }

// EndUnknown returns false, because only the log in a directory can lose its end unnoticed.
func (*Server) EndUnknown() bool { return false }

// Follows returns nil if the database descends from the state with this revision and stamp, and
// backup.ErrOtherHistory if the two have diverged. Any other error means that it cannot tell.
func (s *Server) Follows(ctx context.Context, rev engine.Rev, stamp engine.Stamp) error {
	c, err := s.Commit(ctx, rev)
	switch {
	case err == nil && c.Stamp == stamp:
	case stamp <= s.Provenance().Restored.Stamp:
		// The state precedes the last restore. Not every restore keeps the revision numbers, so a
		// mismatch does not prove that the histories have diverged.
		return fmt.Errorf("revision %d: %w", rev, engine.ErrHistoryGone)
	case err == nil, exit.IsSkipped(err):
		return fmt.Errorf("revision %d: %w", rev, backup.ErrOtherHistory)
	}
	return err
}

// Snapshot saves the newest state in a new file, and verifies it.
func (s *Server) Snapshot(ctx context.Context, path string) (saved backup.Info, err error) {
	err = snapshotfile.SaveStream(path, "", func(out io.Writer) error {
		begin := func(backup.Info) (io.Writer, error) { return out, nil }
		_, err := s.SaveSnapshot(ctx, engine.Newest, local.SnapshotOptions{Begin: begin})
		return err
	}, func(temp string) (err error) {
		saved, err = verifyUnmapped(ctx, temp)
		return err
	})
	saved.Path = path
	return saved, err
}

// verifyUnmapped verifies a plain snapshot one block at a time. backup.Verify would map the whole
// file, which counts toward the memory use of the process.
func verifyUnmapped(ctx context.Context, path string) (info backup.Info, err error) {
	err = snapshotfile.WithContent(path, func(content *io.SectionReader) error {
		info, err = snapshotfile.VerifyFrom(ctx, content, path)
		return err
	})
	return info, err
}

// SaveSnapshot writes the state of a revision, which may be engine.Newest, to the stream that
// to.Begin returns.
func (s *Server) SaveSnapshot(ctx context.Context, at engine.Rev, to local.SnapshotOptions) (backup.Info, error) {
	if s.WithHistory {
		return s.writeWithHistory(ctx, at, to)
	}
	o, err := s.snapshotOptions(ctx, at)
	if err != nil {
		return backup.Info{}, err
	}
	deletes, err := s.readUnsyncedDeletes(ctx, o.SnapshotRev)
	if err != nil {
		return backup.Info{}, err
	}
	o.NoParity = to.NoParity
	return snapshotfile.WriteStream(o, to.Begin, func(w *table.Writer) error {
		return s.eachNewest(ctx, o, func(v table.Version, isInState bool) error {
			if !isInState {
				return nil
			}
			v, _ = deletes.update(v)
			return w.Add(&v)
		})
	})
}

// snapshotOptions describes a snapshot of a revision without history.
func (s *Server) snapshotOptions(ctx context.Context, at engine.Rev) (table.Options, error) {
	rev, stamp, err := s.position(ctx, at)
	man := manifest.Manifest{Settings: slices.Clone(s.settings), HistoryFrom: rev + 1}

	// The command forget may have erased values that an earlier revision had. Record those
	// erasures, so that a restore of individual keys does not take an erased key for one that did
	// not exist.
	if err == nil && at != engine.Newest {
		var erasures []engine.Erasure
		erasures, err = s.Erasures(ctx)
		man.SetErasures(slices.DeleteFunc(erasures, func(e engine.Erasure) bool { return !e.Hides(rev) }))
	}

	return table.Options{
		ID: rand.Uint64(), Database: s.identity.ID, Copy: s.identity.Copy, Settings: string(manifest.AppendSettings(nil, man.Settings)),
		Kind: table.KindSnapshot, Created: time.Now().UnixMilli(), Compress: true, SnapshotRev: rev, SnapshotStamp: stamp,
	}, err
}

// eachNewest calls f with the newest version of each key at the revision of the snapshot that o
// describes, except for the keys that isServerOnly matches. isInState is false if the value had
// expired, both by the time of that revision's commit and by this machine's clock.
func (s *Server) eachNewest(ctx context.Context, o table.Options, f func(v table.Version, isInState bool) error) error {
	expiryCutoff := min(o.SnapshotStamp.Time().UnixMilli(), o.Created)
	for e, err := range s.Entries(ctx, o.SnapshotRev) {
		if err != nil {
			return err
		}
		if isServerOnly(e.Key) {
			continue
		}
		v := transfer.VersionOf(&e)
		if err := f(v, !v.Expired(expiryCutoff)); err != nil {
			return err
		}
	}
	return nil
}

// isServerOnly reports whether an internal key (a column family, a zero byte and a key) records a
// restore on one server, and so must not be copied. See setting.RestoreFamily.
func isServerOnly(ikey string) bool { return strings.HasPrefix(ikey, setting.RestoreFamily+"\x00") }

// position returns the number and the stamp of a revision, which may be engine.Newest.
func (s *Server) position(ctx context.Context, at engine.Rev) (engine.Rev, engine.Stamp, error) {
	if at == engine.Newest {
		return s.Newest(ctx)
	}
	c, err := s.Commit(ctx, at)
	return at, c.Stamp, err
}
