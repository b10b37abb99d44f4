package userfile

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
	"kvsh/engine/repair"

	"github.com/spf13/cobra"
)

type SourceOptions struct {
	At      session.Moment
	To      string
	Replace bool
	Keys    []string // the flags that select keys, as they were typed
}

// Command returns a restore command with the same flags for another backup.
func (o *SourceOptions) Command(from string) []string {
	words := append([]string{"restore", from}, o.Keys...)
	if o.Replace {
		words = append(words, "--replace")
	} else if o.To != "" {
		words = append(words, "--to", o.To)
	}
	return words
}

// CanRestore returns an error if no database can be made at target. Call it before the work, which may take long.
func CanRestore(s *session.Session, target string, replace bool) error {
	switch {
	case target == "":
		return session.ErrNoName
	case session.CheckHasFiles(target) != nil:
		return session.CheckHasFiles(target)
	case s.Settings.ReadOnly:
		return engine.ErrReadOnly
	case s.Tx != nil:
		return session.Usagef("not allowed inside a transaction")
	case replace:
		return nil
	}
	err := backup.CanRestore(target)
	if errors.Is(err, engine.ErrExists) {
		return session.Refusedf("%s exists", session.Quoted(target)).
			WithHint("--replace keeps it under another name; --to creates a separate database")
	}
	return err
}

// A Source is a state to restore.
type Source struct {
	session.Backup // only Path and Source are set if the state is not in a snapshot file

	// Save writes the state to a new snapshot file. It is nil if the file at Path can be used as it is.
	Save func(ctx context.Context, path string) error

	Chosen bool // Find chose the file from a directory
}

// FindSource finds the state to restore to target.
func FindSource(c *cobra.Command, s *session.Session, from string, o *SourceOptions, target string) (Source, error) {
	at := o.At
	found := Source{Backup: session.Backup{Info: backup.Info{Path: from}}}
	if from == "-" {
		if !at.IsNow() {
			return found, session.Usagef("--at cannot be used with a snapshot from stdin, which holds only one state")
		}
		in, err := s.InputFile(c, from)
		found.Save = func(ctx context.Context, path string) error {
			err := Replace(path, func(w io.Writer) error { return session.UnpackSnapshot(ctx, w, in, "stdin") })
			return session.WithPath("stdin", err)
		}
		return found, err
	}
	if session.IsURL(from) {
		return found, &session.Error{Err: session.ErrOnServer, Hint: "copy the database", Next: []string{"sync", "--once", from}}
	}
	info, err := os.Stat(from)
	if err != nil {
		return found, err
	}
	if !info.IsDir() {
		b := session.ReadBackup(from)
		switch {
		case at.IsNow(), b.Packed && b.Err != nil:
			return inFile(b), session.WithPath(from, b.Err)
		case b.Packed:
			_, err := newestOf([]session.Backup{b}, from, o)
			return inFile(b), err
		}
	}
	if own, err := os.Stat(target); err == nil && os.SameFile(own, info) && at.IsNow() {
		return found, session.Usagef("%s is the database itself: use --at to choose an earlier state", session.Quoted(from))
	}
	db, err := local.Open(from, local.Options{ReadOnly: true, Notice: s.Note})
	if errors.Is(err, engine.ErrNoDatabase) {
		newest, err := choose(s, from, o)
		found = inFile(newest)
		found.Chosen = true
		return found, err
	}
	if err != nil {
		return found, ofSource(from, session.WithPath(from, err))
	}
	defer db.Close()
	found.Source = db.Source()
	rev := engine.Newest
	if !at.IsNow() {
		if rev, err = session.RevOf(c.Context(), db, at); err == nil {
			err = db.ViewAt(c.Context(), rev, func(engine.Tx) error { return nil })
		}
		if err == nil {
			s.WarnOfLoss(c.Context(), db, rev)
		}
	}
	found.Save = func(ctx context.Context, path string) error {
		db, err := local.Open(from, local.Options{ReadOnly: true})
		if err != nil {
			return err
		}
		defer db.Close()
		_, err = db.SnapshotAt(ctx, path, rev)
		return ofSource(from, err)
	}
	return found, ofSource(from, err)
}

// ofSource makes the hint for damage name the database that is restored from, and not the one of the session.
func ofSource(from string, err error) error {
	if errors.Is(err, engine.ErrDamaged) {
		return &session.Error{Err: err, DB: from}
	}
	return err
}

// inFile returns the state in a snapshot file.
func inFile(b session.Backup) Source {
	found := Source{Backup: b}
	if b.Packed {
		found.Save = func(ctx context.Context, path string) error { return session.UnpackSnapshotFile(ctx, b.Path, path) }
	}
	return found
}

// A RepairSources is the backups that the user names with --from.
type RepairSources struct {
	Paths   []string
	Backups []session.Backup // what Options has found at Paths
	temps   []string         // directories, each with a snapshot that had to be made of a path
}

// Options adds the backups to the options of a repair: files, databases, and the best snapshot of each directory.
func (g *RepairSources) Options(c *cobra.Command, s *session.Session, o *repair.Options) error {
	for _, path := range g.Paths {
		if err := session.CheckOnDisk(path); err != nil {
			return err
		}
		var as SourceOptions
		info, err := os.Stat(path)
		switch {
		case err != nil || !info.IsDir():
		case session.IsDatabase(path):
			// The copy may have later writes of its own, which do not belong to this database.
			damaged, _ := local.InfoOf(nil, s.Path())
			if copied, err := local.InfoOf(nil, path); err == nil && damaged.Rev < copied.Rev && damaged.Rev+1 >= copied.HistoryFrom {
				as.At.Rev = damaged.Rev
			}
		default:
			all, err := session.RecentBackups(path)
			if slices.ContainsFunc(all, func(b session.Backup) bool { return b.Err != nil }) {
				all, err = session.ListBackups(path) // an older packed one may be the best that is left
			}
			if err != nil {
				return err
			}
			for _, b := range all {
				if errors.Is(b.Err, os.ErrPermission) {
					return unreadable(b)
				}
				file, err := g.fileOf(c.Context(), inFile(b))
				if err == nil {
					o.AnyOf = append(o.AnyOf, file)
				} else if b.Err == nil {
					return err
				}
			}
			if len(o.AnyOf) == 0 {
				return g.NoSnapshot()
			}
			continue
		}
		var file string
		found, err := FindSource(c, s, path, &as, "")
		if err == nil {
			file, err = g.fileOf(c.Context(), found)
		}
		if errors.Is(err, backup.ErrNoSnapshot) {
			return &session.Error{
				Err: err, Next: []string{"repair"},
				Hint: "repair without it; if it is an export, then add the keys that are missing with import --on-conflict keep",
			}
		}
		if err != nil {
			return session.WithPath(path, err)
		}
		o.From = append(o.From, file)
	}
	return nil
}

// fileOf returns a snapshot file with a state, which it writes to a temporary directory if there is none.
func (g *RepairSources) fileOf(ctx context.Context, found Source) (file string, err error) {
	if found.Err == nil {
		g.Backups = append(g.Backups, found.Backup)
	}
	if found.Save == nil {
		return found.Path, nil
	}
	dir, err := os.MkdirTemp("", "kvsh-repair-")
	if err != nil {
		return "", err
	}
	g.temps = append(g.temps, dir)
	file = filepath.Join(dir, filepath.Base(found.Path))
	if err := found.Save(ctx, file); err != nil {
		return "", err
	}
	return file, session.ReadBackup(file).Err
}

func (g *RepairSources) Remove() {
	for _, dir := range g.temps {
		os.RemoveAll(dir)
	}
}

func (g *RepairSources) NoSnapshot() error {
	return session.Refusedf("%s holds no intact snapshot of this database", session.Quoted(strings.Join(g.Paths, " "))).
		WithHint("see what a repair without one would do", "repair")
}

// Words returns the flags --from as they were typed.
func (g *RepairSources) Words() (words []string) {
	for _, path := range g.Paths {
		words = append(words, "--from", path)
	}
	return words
}
