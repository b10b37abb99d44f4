package backups

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/repair"
)

// This file implements "repair --from DIR". The engine chooses the best of the snapshots that it is
// offered, but it reads only plain files. A plain file is offered as it is. A compressed or
// encrypted file has to be unpacked, and then takes up temporary space until the repair ends.
//
// So the scan goes from the newest snapshot to the oldest, and skips a compressed or encrypted file
// if it belongs to another database, or if a snapshot that was already added makes it redundant.

// SkippedFormat is the warning about a damaged backup that a repair cannot use.
const SkippedFormat = "skipped %s: it is damaged"

// AddDirectory adds the snapshots of a directory to o.AnyOf, from which the repair of database
// chooses. It keeps an unpacked copy of a compressed or encrypted snapshot only if the repair may
// need it.
func (r *RepairSources) AddDirectory(ctx context.Context, database, dir string, keys *Keys, o *repair.Options) (Notices, error) {
	all, err := listForRestore(dir)
	if err != nil {
		return nil, err
	}
	UnlockAll(ctx, all, keys)

	// If the database has a series (its own backups) here, leave out the readable files of other
	// series.
	d := Identify(database)
	if own := d.SeriesIn(all); own != nil {
		all = withUnreadable(all, d.Name, own)
	}

	scan := directoryScan{sources: r, options: o, database: d, keys: keys, isIntact: cachedVerifier(ctx, keys)}
	for _, b := range all {
		if err := scan.addIfNeeded(ctx, b); err != nil {
			return scan.notices, err
		}
	}
	scan.warnOfNewerDamaged(all)
	return append(scan.notices, NoteUnlisted(dir, scan.added)...), nil
}

// A directoryScan is the state of AddDirectory. It sees the snapshots newest first, followed by the
// files whose metadata cannot be read.
type directoryScan struct {
	database Database
	keys     *Keys
	isIntact func(Backup) bool

	// These collect the results.
	sources *RepairSources
	options *repair.Options
	added   []Backup // the readable snapshots that the repair has been given
	notices Notices

	hasRebuilt bool // parity has rebuilt one of the snapshots
}

// addIfNeeded gives b to the repair, unless it is not worth unpacking or decrypting.
func (s *directoryScan) addIfNeeded(ctx context.Context, b Backup) error {
	switch {
	case b.Encoding == Compressed && s.hasOtherDatabaseID(b):
		return nil
	case strings.HasSuffix(b.Path, gzipSuffix) && s.canSkipDecompressing(b):
		return nil // Unpacking every compressed snapshot could fill the disk.
	case errors.Is(b.Err, os.ErrPermission):
		return unreadable(b, b.Err)
	case b.Encoding == Encrypted && s.hasOtherDatabaseID(b):
		return nil
	case b.Encoding == Encrypted && s.canSkipDecrypting(b):
		if HasHistory(b.Info) && s.sources.Undecrypted == "" {
			s.sources.Undecrypted = b.Path
		}
		return nil
	}
	return s.add(ctx, b)
}

// add gives b to the repair as a plain file.
func (s *directoryScan) add(ctx context.Context, b Backup) error {
	err := b.Unusable(ctx)
	if errors.Is(err, ErrLocked) {
		// Stop, because a repair from an older snapshot would lose data that b has.
		return unreadable(b, err)
	}
	if err != nil && b.Encoding == Encrypted {
		return s.skipOrFail(b, err)
	}

	// An unencrypted file is tried even if its metadata cannot be read. Rebuild reads the whole
	// file, so skip it once the repair has a snapshot that is intact or rebuilt.
	source := fileSource(b, s.keys)
	if !s.hasRebuilt && !slices.ContainsFunc(s.added, s.isIntact) && source.Rebuild(ctx) {
		s.hasRebuilt = true
		s.notices.warnf("%s", RebuiltText(b.Path))
	}
	file, err := s.sources.FileOf(ctx, source)
	if err != nil {
		return s.skipOrFail(b, err)
	}
	s.options.AnyOf = append(s.options.AnyOf, file)
	if b.Err == nil {
		s.added = append(s.added, b)
	}
	return nil
}

// skipOrFail handles a snapshot that cannot be unpacked because of err. It returns err unless the
// repair can go on without that snapshot.
func (s *directoryScan) skipOrFail(b Backup, err error) error {
	switch {
	case b.Encoding == Encrypted && errors.Is(err, engine.ErrDamaged):
		s.notices.warnf(SkippedFormat, b.Path)
		return nil
	case b.Err != nil:
		// The file was already known to be unreadable. warnOfNewerDamaged decides on a warning.
		return nil
	}
	return err
}

// warnOfNewerDamaged warns of the unencrypted files that are visibly damaged, and may be newer than
// every added snapshot. Only the repair itself finds damage in the middle of a plain file; see
// repair.Plan.Skipped.
func (s *directoryScan) warnOfNewerDamaged(all []Backup) {
	if len(s.added) == 0 {
		return
	}
	for _, b := range all {
		mayBeNewest := b.MayBeNewerThan(s.added[0])
		isUnreported := b.isDamaged() && b.Encoding != Encrypted
		if mayBeNewest && isUnreported {
			s.notices.warnf(SkippedFormat, b.Path)
		}
	}
}

func (s *directoryScan) hasOtherDatabaseID(b Backup) bool {
	id := s.database.DatabaseID()
	areIDsKnown := id != "" && b.Err == nil
	return areIDsKnown && b.DatabaseID() != id
}

// canSkipDecompressing reports whether an added snapshot makes it unnecessary to decompress b.
func (s *directoryScan) canSkipDecompressing(b Backup) bool {
	return slices.ContainsFunc(s.added, func(newer Backup) bool { return newer.makesRedundant(b) && s.isIntact(newer) })
}

// makesRedundant reports whether b, if it is intact, is a later snapshot of the same job that gives
// a repair as much as older does. If older cannot be read, only the names are compared.
func (b *Backup) makesRedundant(older Backup) bool {
	isLaterRun := b.Name == older.Name && older.isNamedBefore(*b) && !b.isFallback
	if older.Err != nil {
		return isLaterRun
	}
	lacksHistory := HasHistory(older.Info) && !HasHistory(b.Info)
	return isLaterRun && b.Continues(older) && !lacksHistory
}

// cachedVerifier returns a function that reports whether a backup is intact. It reads each file
// once.
func cachedVerifier(ctx context.Context, keys *Keys) func(Backup) bool {
	isIntact := make(map[string]bool)
	return func(b Backup) bool {
		if _, ok := isIntact[b.Path]; !ok {
			isIntact[b.Path] = b.Verify(ctx, keys) == nil
		}
		return isIntact[b.Path]
	}
}

// canSkipDecrypting reports whether an added snapshot makes it unnecessary to decrypt b.
func (s *directoryScan) canSkipDecrypting(b Backup) bool {
	return slices.ContainsFunc(s.added, func(newer Backup) bool { return s.database.makesEncryptedRedundant(newer, b) })
}

// makesEncryptedRedundant reports whether a repair that has the snapshot newer can do without an
// encrypted snapshot.
func (d Database) makesEncryptedRedundant(newer, encrypted Backup) bool {
	canDecrypt := encrypted.Locked == nil
	switch {
	case encrypted.Err != nil:
		return !encrypted.MayBeNewerThan(newer)
	case canDecrypt && newer.Encoding != Encrypted:
		// A plain snapshot has not been verified yet, so the repair may need a second source.
		return false
	case canDecrypt && d.hasBetterHistory(encrypted, newer):
		return false
	}
	return sameSeries(&newer, &encrypted) && newer.Continues(encrypted)
}

// hasBetterHistory reports whether b is worth decrypting for its history, although the repair
// already has the snapshot other. That requires two things:
//
//   - b has a history that the repair can use, which means one saved under the current copy ID of
//     d, and other does not.
//   - other has the same revision as b, or is a fallback snapshot, which was saved without its
//     damaged history.
func (d Database) hasBetterHistory(b, other Backup) bool {
	isUsable := func(b Backup) bool { return HasHistory(b.Info) && b.History.Copy == d.History.Copy }
	isComparable := b.Rev == other.Rev || other.isFallback
	return isComparable && isUsable(b) && !isUsable(other)
}
