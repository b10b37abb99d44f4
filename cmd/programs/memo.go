package programs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/child"
	"kvsh/cmd/internal/process/locks"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/format/secret"

	"github.com/spf13/cobra"
)

// memo caches the stdout of a program in a key. It uses double-checked locking, so that concurrent
// callers do not all run the program:
//
//	1. printOutput reads the key without a lock, and on a hit prints its value.
//	2. On a miss, runOrAwait takes a lock for that key, and reads the key again.
//	3. If it is still missing, runAndCache runs the program, and stores the output after a success.

var MemoSpec = cmdline.Spec{
	Name:    "memo",
	Program: cmdline.RunsProgram,
	Flags:   []cmdline.Flag{{Name: "key", Kind: cmdline.Key}},
	Exits: cmdline.Exits{
		exit.NotExecutable: "CMD is not executable",
		exit.NoProgram:     "CMD not found",
	},
	PassesStatus: true,
	Writes:       true,
	Build:        newMemo,
}

func newMemo(s *session.Session) *cobra.Command {
	m := memo{s: s}
	c := &cobra.Command{
		Short: "Run a program and cache its output",
		Long: `Prints the cached stdout of CMD if there is any. Otherwise, runs CMD and stores
its output in an ordinary key, which you can delete to invalidate the cache. CMD
gets no stdin. Its output is not cached if it fails or prints more than 32 MiB.

The key is derived from the command line and the working directory. If the
output depends on anything else, choose your own key with --key.

If several callers miss the cache at once, one runs CMD and the others wait for
its result. They wait indefinitely unless you pass --wait. If a signal stops
CMD, the next caller runs it again, even if processes of the first run remain.`,
		Example: `kvsh memo --ttl 10m -- curl -fsS https://example.com/status
kvsh memo --ttl 1d --key outdated -- npm outdated`,
		RunE: func(c *cobra.Command, args []string) error {
			_, m.program = cmdline.SplitProgram(c, args)
			if c.Flags().Changed("ttl") && m.ttl == 0 {
				return exit.CommandUsagef(c, "--ttl must be positive")
			}
			if m.wait = s.Settings.Wait; !c.Flags().Changed("wait") {
				// Wait without a limit, because another process may take long to run CMD.
				m.wait = math.MaxInt64
			}
			return m.printOutput(c.Context())
		},
	}
	c.Flags().Func("ttl", "expire the cached output after duration `D`", session.FlagParser(&m.ttl, times.ParseTTL))
	c.Flags().StringVar(&m.key, "key", "", "cache the output in key `K`")
	return c
}

// A memo is a program and the key that caches its output.
type memo struct {
	s       *session.Session
	program []string
	key     string
	ttl     time.Duration // how long the output stays cached; 0 means no limit
	wait    time.Duration // how long to wait for another process that runs the program
}

// printOutput prints the cached output, or else runs the program.
func (m *memo) printOutput(ctx context.Context) error {
	if m.key == "" {
		dir, err := os.Getwd()
		if err != nil {
			return err
		}
		m.key = "memo:" + filepath.Base(m.program[0]) + ":" + locks.Digest(append([]string{dir}, m.program...)...)
	}

	cached, err := m.readCache(ctx)
	isMiss := errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrNoDatabase)
	if isMiss && m.s.Settings.DryRun {
		return m.previewRun()
	}
	hasRun := false
	if isMiss {
		hasRun, cached, err = m.runOrAwait(ctx)
	}
	if err != nil || hasRun {
		return err
	}
	_, err = m.s.Data.Write(cached)
	return err
}

// previewRun stands in for runOrAwait in a dry run.
func (m *memo) previewRun() error {
	if err := cmp.Or(m.s.DB.CheckWritable(), m.s.DB.CheckStrict()); err != nil {
		return err
	}
	m.s.NoteWouldRun(m.program, "and cache its output in "+quote.Word(m.key))
	return nil
}

// readCache returns the output of an earlier run, or engine.ErrNotFound. It fails if the key holds
// a secret.
func (m *memo) readCache(ctx context.Context) (output []byte, err error) {
	err = m.s.DB.View(ctx, func(tx engine.Tx) error {
		e, err := tx.Get(m.key)
		if err := secret.Refuse(e.Value); err != nil {
			return fmt.Errorf("key %s: %w", quote.Word(m.key), err)
		}
		if m.ttl > 0 && e.Stamp > 0 && tx.Now().Sub(e.Stamp.Time()) >= m.ttl {
			// The output was stored with a longer --ttl or none, and is too old for this call.
			return engine.ErrNotFound
		}
		output = e.Value
		return err
	})
	return output, err
}

// runOrAwait runs the program under a lock, and so prints its output. If another process has filled
// the cache by the time the lock is free, it returns that output instead, and hasRun is false.
func (m *memo) runOrAwait(ctx context.Context) (hasRun bool, cached []byte, err error) {
	if _, err := m.s.DB.Open(dbconn.ToWrite); err != nil {
		return false, nil, err
	}

	// The cache key does not depend on the input, so a program that reads stdin must fail. Its
	// stdin is therefore a file that is open only for writing.
	unreadable, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return false, nil, err
	}
	defer unreadable.Close()
	command := child.Command{Words: m.program, Stdin: unreadable}

	lock, err := m.lockKey(ctx)
	if err != nil {
		return false, nil, err
	}
	defer lock.Release()
	if lock.File != nil {
		// Remove the lock file, or one would remain for each key.
		defer os.Remove(lock.File.Name())
	}

	cached, err = m.readCache(ctx)
	if !errors.Is(err, engine.ErrNotFound) {
		return false, cached, err
	}
	return true, nil, m.runAndCache(ctx, lock.Cover(command))
}

// lockKey waits for the lock that lets only one process run the program. A local database keeps its
// locks in its directory, so lockKey creates the database if necessary.
func (m *memo) lockKey(ctx context.Context) (*locks.Held, error) {
	path := m.s.Path()
	if dbpath.CheckHasFiles(path) == nil && !dbpath.IsDatabase(path) {
		// The user has not asked for a database, so the rule for a first write applies.
		if err := manifest.CheckNotOnNetwork(path); err != nil {
			return nil, err
		}
		err := local.Create(ctx, path, local.Options{OnNotice: m.s.NoticesOf(path)})
		if err != nil && !errors.Is(err, engine.ErrExists) {
			return nil, err
		}
	}

	lock, err := m.s.Locks().Hold(ctx, ".memo-"+locks.Digest(m.s.Settings.Family, m.key), m.wait)
	if err != nil {
		return nil, err
	}
	// The lock covers only the program, which does not inherit it. Otherwise a daemon that the program
	// starts would keep it.
	lock.ProgramOnly = true
	return lock, nil
}

// runAndCache runs the program, and stores its output if it succeeds. A failure to store the output
// is only noted, because the output has already been printed.
func (m *memo) runAndCache(ctx context.Context, command child.Command) error {
	stdout := &outputRecorder{terminal: m.s.Terminal}
	command.Stdout = stdout
	restoreBefore := m.s.LastRestore()
	err := m.s.RunProgram(ctx, command)
	if err != nil {
		// The user has probably piped input to memo, and expected CMD to read it.
		if m.isStdinPipe() && len(stdout.recorded) == 0 {
			m.s.Note("memo: CMD cannot read stdin")
		}
		return err
	}
	// A program may take its unreadable stdin for an empty one, and succeed.
	if len(stdout.recorded) == 0 && m.isStdinPipe() && proc.HasOwnInput(m.s.StdinFile) {
		return exit.Refusedf("memo: CMD cannot read stdin, and printed nothing; nothing was cached").
			WithHint("make the whole pipe the CMD, with sh -c; if CMD needs no input, add < /dev/null")
	}

	if err := m.writeCache(ctx, stdout.recorded); err != nil {
		m.s.Note("memo: the output was not cached: " + exit.Message(err))
		return nil
	}
	if m.s.LastRestore().IsNewSince(restoreBefore) {
		m.warnOfRestore()
	}
	return nil
}

func (m *memo) isStdinPipe() bool {
	info, err := m.s.StdinFile.Stat()
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

func (m *memo) writeCache(ctx context.Context, output []byte) error {
	_, err := m.s.DB.Update(ctx, func(tx engine.Tx) error {
		w := engine.Write{Key: m.key, Value: output}
		if m.ttl > 0 {
			w.Expires = tx.Now().Add(m.ttl)
		}
		return w.Apply(tx)
	})
	return err
}

// warnOfRestore warns that the cached output may come from data that a restore has replaced. The
// output stays cached. Otherwise a program that itself restores the database would never be cached,
// and would restore it again at every call.
func (m *memo) warnOfRestore() {
	del := append(m.s.InFamily("del", "--exact"), "--", m.key)
	text := "the database was restored while CMD ran; if the cached output depends on the old data, delete " + quote.Word(m.key)
	m.s.Tell(notice.Warning(text, notice.Run(del...)))
}

// An outputRecorder prints the output of a program at once, and keeps a copy.
type outputRecorder struct {
	terminal *terminal.Terminal

	// recorded ends one byte after the limit for a value, so that storing a longer output fails.
	recorded []byte
}

func (r *outputRecorder) Write(p []byte) (int, error) {
	room := engine.MaxValueSize + 1 - len(r.recorded)
	r.recorded = append(r.recorded, p[:min(len(p), room)]...)
	return terminal.Unbuffered{Terminal: r.terminal}.Write(p)
}
