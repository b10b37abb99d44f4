package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/engine/backup"
)

// A Backup describes a snapshot file. Its description is checked in up to three steps:
//
//   - Read gets the metadata. For an encrypted file, it trusts the header metadata, which is a
//     cleartext summary in the age header (header_metadata.go).
//   - Unlock decrypts such a file, and takes the metadata from its content instead.
//   - Verify reads every byte.
//
// Read and Unlock record their errors in Err and Locked, so that a list of backups can include the
// files that cannot be read.
type Backup struct {
	backup.Info
	Encoding Encoding
	Name     string // the NameOf the database if "snapshot save" chose the file name, or else ""
	Err      error  // why the file cannot be read; if set, Info has only the Path

	Recipients string // a digest of the age recipients; empty unless "snapshot save" encrypted the file
	Locked     error  // why Unlock or Verify could not decrypt the file

	isFallback bool // saved without its history, which was damaged; see fallback.go
}

func (b Backup) String() string {
	return fmt.Sprintf("%s (revision %d, %s)", b.Path, b.Rev, b.Stamp.Time().Local().Format(time.DateTime))
}

// Continues reports whether b comes from the same copy of the database as older, and could have the
// same or a later state. Stamps (commit timestamps) increase with revisions. If the stamps and the
// revisions are in a different order, the histories have diverged, as when someone puts back an
// older copy of the directory.
func (b *Backup) Continues(older Backup) bool {
	isLater := b.Rev > older.Rev && b.Stamp > older.Stamp
	isSame := b.Rev == older.Rev && b.Stamp == older.Stamp
	return b.Source == older.Source && (isLater || isSame)
}

// ReadUnlocked is Read followed by Unlock.
func ReadUnlocked(ctx context.Context, path string, keys *Keys) Backup {
	b := Read(path)
	b.Unlock(ctx, keys)
	return b
}

// Read reads a backup's metadata and verifies both ends of the file. A compressed backup must be
// read in full. For an encrypted backup, Read uses no key and trusts the header metadata; see
// Unlock.
func Read(path string) Backup { return readBackups([]string{path})[0] }

// setInfo sets the metadata that was read from the file.
func (b *Backup) setInfo(info backup.Info) {
	b.Info, b.Err = info, nil
	b.isFallback = b.isFallback || info.Provenance.IsFallback
}

// readFile is like Read, but misses a fallback snapshot that only the last-run file marks.
func readFile(path string) Backup {
	b := Backup{Path: path, Encoding: EncodingOf(path), Name: savedName(path)}
	var (
		info backup.Info
		err  error
	)
	if b.Encoding == Encrypted {
		info, b.Recipients, err = ReadHeaderMetadata(path)
	} else {
		info, err = InfoOf(context.Background(), path, nil)
	}

	if errors.Is(err, backup.ErrNoSnapshot) && b.wasSnapshot() {
		err = &engine.CorruptError{File: filepath.Base(path), Reason: "the file is empty or was overwritten"}
	}
	if err != nil {
		b.Err = err
		return b
	}
	b.setInfo(info)
	return b
}

// wasSnapshot reports whether a file that is not recognizable as a snapshot must once have been
// one. Such a file has a snapshot's extension, and it has a name that "snapshot save" generated, is
// empty, or has a checksum file that kvsh wrote.
func (b *Backup) wasSnapshot() bool {
	info, err := os.Stat(b.Path)
	return err == nil && info.Mode().IsRegular() && HasSuffix(b.Path) && (b.Name != "" || info.Size() == 0 || HasChecksum(b.Path))
}

// isBeyondRepair reports whether repair can do nothing with a damaged snapshot, because it is
// unrecognizable or came from a pipe.
func isBeyondRepair(path string) bool {
	if EncodingOf(path) != Plain {
		return false
	}
	_, err := backup.InfoOf(nil, path)
	return errors.Is(err, backup.ErrNoSnapshot) || errors.Is(err, fs.ErrNotExist)
}

// Verify reads every byte of a backup. If the file is encrypted and keys do not open it, Verify
// only compares it with its checksum file and sets Locked, or fails if there is no such file. keys
// may be nil.
func (b *Backup) Verify(ctx context.Context, keys *Keys) error {
	if b.Encoding == Encrypted {
		return b.verifyEncrypted(ctx, keys)
	}
	_, err := Verify(ctx, b.Path, nil)
	return err
}

// Unlock replaces the description of an encrypted snapshot, which anybody could have edited, with the description in its
// content. If the keys do not open the file, Unlock sets Locked instead. It does nothing for other snapshots.
func (b *Backup) Unlock(ctx context.Context, keys *Keys) {
	if b.Encoding != Encrypted {
		return
	}
	info, err := InfoOf(ctx, b.Path, keys)
	switch {
	case errors.Is(err, ErrLocked):
		b.Locked = err
		// If another program has encrypted the file, Read has already failed for lack of a key. The
		// new error says why these keys did not help.
		if errors.Is(b.Err, ErrLocked) {
			b.Err = err
		}
	case err != nil:
		b.Info, b.Err = backup.Info{Path: b.Path}, err
	default:
		b.setInfo(info)
	}
}

// Unusable returns why a backup cannot be restored after Unlock, or nil.
func (b *Backup) Unusable(ctx context.Context) error {
	if b.Err != nil {
		return b.Err
	}
	// A flipped bit in the age header looks like a wrong key. The checksum tells the two apart.
	if errors.Is(b.Locked, ErrOtherKey) {
		if err := VerifyChecksum(ctx, b.Path); errors.Is(err, engine.ErrDamaged) {
			return err
		}
	}
	return b.Locked
}

// verifyEncrypted compares an encrypted snapshot with its checksum file, and verifies its content. If only one of the two is
// possible, that is enough.
func (b *Backup) verifyEncrypted(ctx context.Context, keys *Keys) error {
	name := filepath.Base(b.Path)
	sumErr := VerifyChecksum(ctx, b.Path)
	hasSum := !errors.Is(sumErr, fs.ErrNotExist)
	info, err := Verify(ctx, b.Path, keys)
	isLocked := errors.Is(err, ErrLocked)

	switch {
	case isLocked && !hasSum:
		return fmt.Errorf("%s: there is no %s file to verify it by, and kvsh %w", name, ChecksumSuffix, errors.Unwrap(err))
	case isLocked:
		b.Locked = err
		return sumErr
	case err != nil:
		return err
	case errors.Is(sumErr, engine.ErrDamaged):
		return &exit.Error{
			Code: exit.Damaged, Msg: fmt.Sprintf("%s is intact, but does not match its %s file", b.Path, ChecksumSuffix),
			Hint: notice.Hint("make that file again with sha256sum"),
		}
	case hasSum && sumErr != nil:
		return sumErr
	}
	b.Info = info
	return nil
}

// MayBeNewerThan reports whether b, whose metadata cannot be read, may have been saved after other.
// The result is false for an encrypted duplicate; see hasPlainOriginal.
func (b *Backup) MayBeNewerThan(other Backup) bool {
	if b.hasPlainOriginal() {
		return false
	}
	saved, ok := b.apparentTime()
	// The time in a name has only whole seconds.
	return !ok || !saved.Before(other.Created.Truncate(time.Second))
}

// apparentTime estimates when b was saved, without reading it. It goes by the time in the name, or
// else by the modification time, which copying a file only moves forward.
func (b *Backup) apparentTime() (saved time.Time, ok bool) {
	if _, saved := parseSavedName(b.Path); !saved.IsZero() {
		return saved, true
	}
	file, err := os.Stat(b.Path)
	if err != nil {
		return time.Time{}, false
	}
	return file.ModTime(), true
}

// isDamaged reports whether the file could be read, but is not an intact snapshot.
func (b *Backup) isDamaged() bool {
	return errors.Is(b.Err, engine.ErrDamaged) || errors.Is(b.Err, backup.ErrNoSnapshot)
}

// isNamedBefore reports whether the name of b says that it is an earlier backup of the same
// database as other. If the user has named other, only the times are compared. If other is dated in
// the future, its time proves nothing, and the result is false.
func (b *Backup) isNamedBefore(other Backup) bool {
	name, saved := parseSavedName(b.Path)
	otherName, otherSaved := parseSavedName(other.Path)
	if otherName == "" {
		otherName, otherSaved = name, other.Created.Truncate(time.Second)
	}
	return name != "" && name == otherName && saved.Before(otherSaved) && !isFuture(otherSaved)
}

// hasPlainOriginal reports whether b is a file NAME.age beside a file NAME. It is then taken for an
// encrypted duplicate of NAME.
func (b *Backup) hasPlainOriginal() bool {
	original, ok := strings.CutSuffix(b.Path, ".age")
	_, err := os.Stat(original)
	return ok && err == nil
}
