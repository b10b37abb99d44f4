package erasure

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/lockfile"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
	"kvsh/format/secret"
)

// The plain text of a secret is erased after the commit of the secret. An erasure rewrites the
// whole database, so a script even defers it, and erases the text of many lines together. If the
// process is killed meanwhile, the log calls these lines done, and nobody would repeat them.
//
// So before it commits, a process lists the secrets in an intent file, which it keeps locked. Like
// a hot journal of SQLite, a file that is not locked has lost its process, and the next writer does
// the work. That needs no identity, because the file has the sums of the texts. They reveal nothing
// new, since a secret is listed only if its text is stored in the clear.
//
// The file is locks/.unerased-RANDOM in the database, which an erasure hands on to the database
// that it builds. A database on a server has a folder for it in the user's state directory.
const (
	intentPrefix = ".unerased-"

	// A secret has its column family, its key, the sum of its ciphertext, and the sums of its text.
	secretFormat = "secret %q %q %x %x %x\n"
)

// intentDir returns the directory whose folder locks/ has the intent files of the session's
// database, or "" if there is none.
func intentDir(s *session.Session) string {
	path := s.Path()
	if !dbpath.IsURL(path) {
		return path
	}
	state := s.StateDir()
	if state == "" {
		return ""
	}
	hosts, name := dbpath.SplitURL(path)
	return ospath.Join(state, "servers", lockfile.NameFor(hosts+"/"+name))
}

// recordIntent durably appends lines to the intent file f, which it creates if f is nil, and
// returns that file. After a failure it returns nil, and the write goes on without one.
func recordIntent(ctx context.Context, s *session.Session, f *os.File, lines []byte) *os.File {
	if f == nil {
		var err error
		if f, err = createIntent(ctx, s); err != nil {
			return nil
		}
	}
	if _, err := f.Write(lines); err != nil || f.Sync() != nil {
		f.Close()
		return nil
	}
	return f
}

func createIntent(ctx context.Context, s *session.Session) (*os.File, error) {
	dir := intentDir(s)
	if dbpath.IsURL(s.Path()) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	f, err := lockfile.TakeIfFree(ctx, dir, intentPrefix+rand.Text())
	if err != nil {
		return nil, err
	}
	if err := errors.Join(vfs.OS.SyncDir(ospath.Join(dir, manifest.LocksDir)), vfs.OS.SyncDir(dir)); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func encodeIntent(secrets []dbconn.Secret) (lines []byte) {
	for _, sec := range secrets {
		lines = fmt.Appendf(lines, secretFormat, sec.Family, sec.Key, sec.Sum, sec.Text[0], sec.Text[1])
	}
	return lines
}

// decodeIntent parses an intent file. It skips a line that a crash has cut off, whose write was
// never committed.
func decodeIntent(text string) (secrets []dbconn.Secret) {
	const size = len(secret.Sum{})
	for line := range strings.Lines(text) {
		if !strings.HasSuffix(line, "\n") {
			break
		}
		var sec dbconn.Secret
		var sum, first, second []byte
		_, err := fmt.Sscanf(line, secretFormat, &sec.Family, &sec.Key, &sum, &first, &second)
		if err == nil && len(sum) == size && len(first) == size && len(second) == size {
			sec.Sum, sec.Text = secret.Sum(sum), secret.TextSums{secret.Sum(first), secret.Sum(second)}
			secrets = append(secrets, sec)
		}
	}
	return secrets
}

// Flush erases the plain text that this process has yet to erase in the session's database.
func Flush(ctx context.Context, s *session.Session) error {
	backlog := s.TakeErasureBacklog()
	err := erasePlainText(ctx, s, backlog.Secrets)
	closeIntent(ctx, backlog.Intent, err)
	return err
}

// closeIntent closes an intent file, if there is one, after its erasure has ended with err. The
// file stays if err leaves the erasure to the next writer.
func closeIntent(ctx context.Context, f *os.File, err error) {
	if f == nil {
		return
	}
	defer f.Close()
	if isRefused(err) || isHeldUp(ctx, err) {
		return
	}

	// An old copy may have a link to the file, and must not keep the sums. If the file stays, the
	// next writer finds nothing to erase.
	_ = f.Truncate(0)
	_ = os.Remove(f.Name())
}

// isRefused reports whether err names something that the user can remove. Most other failures are
// final, because a rewrite after each write would, for example, keep filling the disk.
func isRefused(err error) bool {
	return exit.FindError(err, func(e *exit.Error) bool { return e.Code == exit.Refused }) != nil
}

// isHeldUp reports whether err is a failure that passes by itself.
func isHeldUp(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.Is(err, engine.ErrBusy) || errors.Is(err, engine.ErrUnavailable))
}

// FinishInterrupted does the erasures that killed processes have left in the session's database. It
// prints a failure instead of returning it, because the caller's own work has succeeded.
func FinishInterrupted(ctx context.Context, s *session.Session) {
	// CanGroup is false in a transaction, in a dry run, and for a session that may only read.
	if !s.FinishesErasures || !s.DB.CanGroup() || s.TriedCopy() != "" {
		return
	}
	dir := intentDir(s)
	if dir == "" {
		return
	}
	entries, _ := os.ReadDir(ospath.Join(dir, manifest.LocksDir))
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), intentPrefix) {
			continue
		}
		// The file may belong to a running process, or this user may not write to the database.
		f, err := lockfile.TakeIfFree(ctx, dir, entry.Name())
		if err != nil {
			continue
		}
		err = finishIntent(ctx, s, f)
		closeIntent(ctx, f, err)
		if err != nil && !isHeldUp(ctx, err) && !s.IntentReported {
			s.Report(fmt.Errorf("after an earlier command, %w", err))
			s.IntentReported = true
		}
	}
}

// finishIntent does the erasure that the intent file f describes.
func finishIntent(ctx context.Context, s *session.Session, f *os.File) error {
	text, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	return erasePlainText(ctx, s, decodeIntent(string(text)))
}
