package programs

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"kvsh/cmd/internal/child"
	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/locks"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/terminal"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/format/secret"

	"github.com/spf13/cobra"
)

var MemoSpec = cmdline.Spec{
	Name:    "memo",
	Program: cmdline.RunsProgram,
	Flags:   []cmdline.Flag{{Name: "key", Kind: cmdline.Key}},
	Exits: cmdline.Exits{
		exit.NotExecutable: "CMD is not executable",
		exit.NoProgram:     "CMD not found",
	},
	Ignores:      []cmdline.Ignored{{Flag: "dry-run", Instead: "memo stores nothing, but runs CMD unless its output is cached"}},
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
				m.wait = math.MaxInt64 // CMD may take long
			}
			return m.write(c.Context())
		},
	}
	c.Flags().Func("ttl", "expire the cached output after duration `D`", session.FlagParser(&m.ttl, times.ParseTTL))
	c.Flags().StringVar(&m.key, "key", "", "cache the output in key `K`")
	return c
}

// A memo is a program and the key that keeps its output.
type memo struct {
	s       *session.Session
	program []string
	key     string
	ttl     time.Duration // 0: for ever
	wait    time.Duration // for another process that runs the program
	output  []byte        // of this run, up to one byte more than a value can have
}

func (m *memo) write(ctx context.Context) error {
	if m.key == "" {
		dir, err := os.Getwd()
		if err != nil {
			return err
		}
		m.key = "memo:" + filepath.Base(m.program[0]) + ":" + locks.Digest(append([]string{dir}, m.program...)...)
	}
	old, err := m.old(ctx)
	if errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrNoDatabase) {
		old, err = m.run(ctx)
	}
	if err == nil {
		_, err = m.s.Data.Write(old)
	}
	return err
}

// old returns the output of an earlier run, or engine.ErrNotFound.
func (m *memo) old(ctx context.Context) (output []byte, err error) {
	err = m.s.DB.View(ctx, func(tx engine.Tx) error {
		e, err := tx.Get(m.key)
		if err := secret.Refuse(e.Value); err != nil {
			return fmt.Errorf("key %s: %w", quote.Word(m.key), err)
		}
		if m.ttl > 0 && e.Stamp > 0 && tx.Now().Sub(e.Stamp.Time()) >= m.ttl {
			return engine.ErrNotFound // it was kept with a longer --ttl
		}
		output = e.Value
		return err
	})
	return output, err
}

// run runs the program and keeps its output. If another process is running it, run waits and returns that output.
func (m *memo) run(ctx context.Context) (old []byte, err error) {
	if _, err := m.s.DB.Open(dbconn.ToWrite); err != nil {
		return nil, err
	}

	unreadable, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0) // a program that reads stdin fails: no output is kept that would need it
	if err != nil {
		return nil, err
	}
	defer unreadable.Close()
	command := child.Command{Words: m.program, Stdin: unreadable, Stdout: m}

	if !m.s.Settings.DryRun {
		if dbpath.CheckHasFiles(m.s.Path()) == nil {
			err := local.Create(ctx, m.s.Path(), local.Options{OnNotice: m.s.NoticesOf(m.s.Path())})
			if err != nil && !errors.Is(err, engine.ErrExists) {
				return nil, err
			}
		}

		lock, err := m.s.Locks().Hold(ctx, ".memo-"+locks.Digest(m.s.Settings.Family, m.key), m.wait)
		if err != nil {
			return nil, err
		}
		defer lock.Release() // the program does not inherit the lock: a daemon that it starts would keep it
		if lock.File != nil {
			defer os.Remove(lock.File.Name()) // there may be as many files as keys
		}

		if old, err = m.old(ctx); !errors.Is(err, engine.ErrNotFound) {
			return old, err
		}
		lock.ProgramOnly = true
		command = lock.Cover(command)
	}

	restore := m.s.LastRestore()
	err = m.s.RunProgram(ctx, command)
	if info, statErr := m.s.StdinFile.Stat(); len(m.output) == 0 && statErr == nil && info.Mode()&os.ModeNamedPipe != 0 {
		m.s.Note("memo: CMD cannot read stdin")
	}
	if err != nil {
		return nil, err
	}

	_, err = m.s.DB.Update(ctx, func(tx engine.Tx) error {
		w := engine.Write{Key: m.key, Value: m.output}
		if m.ttl > 0 {
			w.Expires = tx.Now().Add(m.ttl)
		}
		return w.Apply(tx)
	})
	if err != nil {
		m.s.Note("memo: the output was not cached: " + exit.Message(err))
	} else if !m.s.Settings.DryRun && m.s.LastRestore().IsNewSince(restore) {
		m.warnOfRestore()
	}
	return nil, nil
}

// warnOfRestore warns that the cached output may come from data that a restore has replaced. The output stays cached, because
// a program that itself restores would otherwise do so at every call.
func (m *memo) warnOfRestore() {
	del := append(m.s.InFamily("del", "--exact"), "--", m.key)
	text := "the database was restored while CMD ran; if the cached output depends on the old data, delete " + quote.Word(m.key)
	m.s.Tell(notice.Warning(text, notice.Run(del...)))
}

// Write passes the output of the program on, and remembers it.
func (m *memo) Write(p []byte) (int, error) {
	m.output = append(m.output, p[:min(len(p), engine.MaxValueSize+1-len(m.output))]...)
	return terminal.Unbuffered{Terminal: m.s.Terminal}.Write(p)
}
