package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kvsh/cmd/internal/child"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/syncer"

	"github.com/spf13/cobra"
)

// isMissing reports whether a server answers, and has no database under the name of the store.
func isMissing(ctx context.Context, store session.Store) bool {
	return errors.Is(store.View(ctx, func(engine.Tx) error { return nil }), engine.ErrNoDatabase)
}

// runSync completes the options of a sync with the partner of the given name, and calls sync with them.
func runSync(s *session.Session, o syncer.Options, partner string, sync func(syncer.Options) error) error {
	own := absolutePath(s.Path())
	if dbpath.CheckHasFiles(own) == nil {
		host, _ := os.Hostname()
		own = host + ":" + own
	}
	o.Family, o.Names, o.Notice = s.Settings.Family, [2]string{own, partner}, s.Note
	o.Merged = func(here, there syncer.Arrived) { reportRound(s, here, there, o.Once) }
	if !s.Settings.DryRun {
		err := sync(o)
		if errors.As(err, new(*syncer.TooLargeError)) {
			return &exit.Error{Err: err, Hint: notice.Hint("all other keys are in sync. etcd accepts values of about 500,000 bytes; delete or shorten this one")}
		}
		return err
	}
	p := newSyncPreview(s)
	o.DryRun = p.add
	if err := sync(o); err != nil {
		return err
	}
	return p.close()
}

// absolutePath returns the absolute path of a directory. Other names of databases stay as they are.
func absolutePath(path string) string {
	abs, err := filepath.Abs(path)
	if err != nil || dbpath.CheckHasFiles(path) != nil {
		return path
	}
	return abs
}

// syncStores syncs with a database that this process opens itself.
func syncStores(ctx context.Context, s *session.Session, path string, o syncOptions) error {
	here, err := openHere(s)
	if err != nil {
		return err
	}
	a, errA := os.Stat(s.Path())
	b, errB := os.Stat(path)
	if path == s.Path() || errA == nil && errB == nil && os.SameFile(a, b) {
		return exit.Usagef("%s is the same database", quote.Word(path))
	}
	key := session.OpenKey{Path: path, ReadOnly: s.Settings.ReadOnly, Wait: s.Settings.EngineWait(), Author: s.Author()}
	if o.Create && hasSyncedWith(ctx, here, absolutePath(path)) {
		if there, err := openOther(ctx, s, key, false); err == nil {
			there.Close()
		} else if errors.Is(err, engine.ErrNoDatabase) {
			warnOfMissingPartner(s, path)
		}
	}
	there, err := openOther(ctx, s, key, o.Create && !s.Settings.DryRun)
	if o.Create && s.Settings.DryRun && errors.Is(err, engine.ErrNoDatabase) {
		there, err = local.Memory(local.Options{}), nil
	}
	if err != nil {
		return &exit.Error{Err: err, DB: path}
	}
	defer func() { there.Close() }()
	if o.Create && !dbpath.IsURL(path) {
		if _, err := there.ID(ctx); err != nil { // creates it now, because Reopen does not
			return &exit.Error{Err: err, DB: path}
		}
	}
	o.InSync = func(a, b syncer.Arrived) { reportInSync(s, a, b) }
	o.Reopen = func() (_, _ syncer.Store, err error) {
		there.Close()
		here, err := s.Reopen()
		if err != nil {
			return nil, nil, err
		}
		// A server that answers without the database has lost it. A missing directory may be on an unmounted disk.
		again, err := session.OpenStore(key, session.Access(o.Create && dbpath.IsURL(path)), s.Note)
		if err != nil {
			return nil, nil, err
		}
		there = again
		return here, there, nil
	}
	err = runSync(s, o.Options, absolutePath(path), func(o syncer.Options) error { return syncer.Sync(ctx, here, there, o) })
	if errors.As(err, new(*syncer.OtherError)) {
		return &exit.Error{Err: err, DB: path}
	}
	return err
}

// hasSyncedWith reports whether the partner log of a store has a name, for all column families or for one.
func hasSyncedWith(ctx context.Context, store session.Store, name string) bool {
	log, ok := store.(history.PartnerLog)
	if !ok {
		return false
	}
	partners, _ := log.Partners(ctx) // the log is only informative
	return slices.ContainsFunc(partners, func(p history.Partner) bool {
		return p.Name == name || strings.HasPrefix(p.Name, name+" (family ")
	})
}

func warnOfMissingPartner(s *session.Session, name string) {
	s.Warn(quote.Word(name) + " was synced before, but is missing now, so --create starts a new database there; is a drive not mounted?")
}

// openOther opens the other database. It creates none unless asked to: the name may be mistyped, or a disk not mounted.
func openOther(ctx context.Context, s *session.Session, key session.OpenKey, create bool) (session.Store, error) {
	info, err := os.Stat(key.Path)
	isFolder := err == nil && info.IsDir() && filepath.Ext(filepath.Clean(key.Path)) != ".kv"
	store, err := session.OpenStore(key, session.Access(create && !isFolder), s.Note)
	if err == nil && !create && dbpath.IsURL(key.Path) && isMissing(ctx, store) { // if the server does not answer, the sync reports it
		store.Close()
		err = dbpath.NoDatabase(key.Path)
	}
	if !errors.Is(err, engine.ErrNoDatabase) {
		return store, err
	}
	line := slices.DeleteFunc(syncCommandLine(s), func(word string) bool { return word == "--create" })
	if isFolder {
		name := strings.TrimSuffix(filepath.Base(s.Path()), ".kv") + ".kv"
		line[slices.Index(line, key.Path)] = filepath.Join(key.Path, name)
	}
	return nil, orCreate(s, err, line)
}

// orCreate adds a hint to the error about a missing database: the line of sync that creates it.
func orCreate(s *session.Session, err error, line []string) error {
	fix := notice.Fix(len(syncCommandLine(s)), slices.Insert(line, 1, "--create")...)
	return &exit.Error{Err: err, Hint: notice.Note("if the path is correct, create it", fix)}
}

// syncProgram syncs through a program. partner is the name under which it is recorded. remote is nil unless the program is
// the ssh command for HOST:PATH.
func syncProgram(ctx context.Context, s *session.Session, program []string, partner string, remote *sshTarget, o syncOptions) error {
	here, err := openHere(s)
	if err != nil {
		return err
	}
	var wasInSync atomic.Bool // a watchdog may close the connection from another goroutine
	o.LoginTime = loginTime(s)
	o.InSync = func(a, b syncer.Arrived) {
		wasInSync.Store(true)
		reportInSync(s, a, b)
	}
	o.Reopen = func() (again, _ syncer.Store, err error) {
		again, err = s.Reopen()
		return again, nil, err
	}
	dial := func() (io.ReadWriteCloser, error) {
		conn, err := dialProgram(ctx, s, program, func(err error) error {
			var e *exit.Error
			if err != nil && (wasInSync.Load() || errors.As(err, &e) && e.Code == sshFailed) {
				return engine.Errorf(errors.Join(err, engine.ErrUnavailable), "the connection has ended with %v", err)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		if !wasInSync.Load() && remote == nil {
			conn.Reader = s.NoteIfSilent(program[0], "kvsh DB sync --stdio", conn.Reader)
		}
		return conn, nil
	}
	err = runSync(s, o.Options, partner, func(options syncer.Options) error {
		expectsDatabase := o.Create && hasSyncedWith(ctx, here, partner)
		err := syncer.SyncPipe(ctx, here, dial, o.Create && !expectsDatabase, options)
		if expectsDatabase && errors.Is(err, engine.ErrNoDatabase) {
			warnOfMissingPartner(s, partner)
			err = syncer.SyncPipe(ctx, here, dial, true, options)
		}
		if options.DryRun != nil && o.Create && errors.Is(err, engine.ErrNoDatabase) {
			return syncer.Sync(ctx, here, local.Memory(local.Options{}), options)
		}
		return err
	})
	if remote != nil && ctx.Err() == nil {
		if explained := remote.Explain(s, err, "sync", "--stdio"); explained != nil {
			return explained
		}
	}
	var (
		none  *syncer.NoAnswerError
		other *syncer.OtherError
	)
	switch {
	case ctx.Err() != nil:
	case errors.As(err, &none):
		return withoutAnswer(s, program, err, none)
	case errors.Is(err, engine.ErrNoDatabase) && !o.Create:
		return orCreate(s, err, syncCommandLine(s))
	case errors.As(err, &other):
		return &exit.Error{Err: err, Hint: notice.Hint(hintThere(err))}
	}
	return err
}

// hintThere returns a hint for an error of the database on the other machine, where a command on this one would not help.
func hintThere(err error) string {
	switch {
	case errors.Is(err, engine.ErrReplica):
		return `"kvsh DB config replica off" on the other side makes it independent`
	case errors.Is(err, engine.ErrDamaged):
		return `"kvsh DB check" on the other side shows what is affected`
	case errors.Is(err, engine.ErrBusy):
		return `"kvsh DB --wait 5m sync --stdio" on the other side waits longer`
	}
	return ""
}

// withoutAnswer adds a hint to an error: how to copy kvsh to the other machine.
func withoutAnswer(s *session.Session, program []string, err error, none *syncer.NoAnswerError) error {
	e := &exit.Error{Code: exit.IO, Msg: none.Error(), Hint: notice.Hint(`the program must run "kvsh DB sync --stdio", using this version of kvsh or a later one`)}
	if none.Got != "" {
		e.Hint.Text += "; " + loginScriptHint
	}
	if ended := exit.FindError(err, func(e *exit.Error) bool { return e.Code != 0 }); ended != nil {
		if !exit.IsReported(ended) {
			return ended // the program cannot be run
		}
		e.Code = ended.Code
	}
	self, selfErr := os.Executable()
	at := slices.Index(program, "kvsh")
	if line := syncCommandLine(s); none.Got == "" && program[0] == "ssh" && at > 1 && selfErr == nil {
		line[len(line)-len(program)+at] = "./kvsh"
		e.Hint.Text = fmt.Sprintf("kvsh may be missing or out of date on that host. Copy this binary with \"scp %s %s:kvsh\", and then", self, program[at-1])
		e.Hint.Commands = []notice.Command{notice.Fix(len(line), line...)}
	}
	return e
}
