package terminal

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/ospath"
	"kvsh/repl"
)

// Streams describes the process's standard streams, terminal and environment. InTerminal,
// OutTerminal and ErrTerminal say which of the streams are terminals.
type Streams struct {
	In          io.Reader
	Out, Err    io.Writer
	InTerminal  bool
	OutTerminal bool
	ErrTerminal bool
	Width       func() int                  // terminal width in columns, or 0; may be nil unless OutTerminal is set
	Height      func() int                  // terminal height in rows, or 0; nil disables the pager
	LookupEnv   func(string) (string, bool) // the environment
	Editor      repl.Editor                 // the shell's line editor; nil for the default

	// Signals is normally a proc.SignalWatcher, which documents the methods. If it is nil, the caller handles signals.
	Signals interface {
		Watch()
		WatchLate()
		Hold()
		CatchUp()
		Drain()
		End()
		KeepInterrupts()
		Raise(syscall.Signal)
	}
}

// WatchSignals makes signals cancel the running command's context, so that the command can shut down cleanly.
func (s *Streams) WatchSignals() {
	if s.Signals != nil {
		s.Signals.Watch()
	}
}

// Getenv returns the value of an environment variable, or "".
func (s *Streams) Getenv(name string) string {
	value, _ := s.LookupEnv(name)
	return value
}

// UserDir returns one of the user's base directories: the value of the environment variable if it
// is set, and otherwise the path inHome under the home directory. It returns "" if neither is
// available.
//
// UserDir ignores relative paths, because they depend on the working directory. For root, it also
// ignores a HOME that belongs to another user. Some versions of sudo preserve HOME, and root would
// then run that user's rc file and write to files that could be symbolic links.
func (s *Streams) UserDir(variable string, inHome ...string) string {
	dir := s.Getenv(variable)
	if filepath.IsAbs(dir) {
		return ospath.Lexical(dir)
	}
	home := s.Getenv("HOME")
	if !filepath.IsAbs(home) {
		return ""
	}
	if info, err := os.Stat(home); err == nil && os.Geteuid() == 0 && manifest.CheckOwner(home, info) != nil {
		return ""
	}
	return ospath.Join(append([]string{ospath.Lexical(home)}, inHome...)...)
}

// MovesCursor reports whether the terminal can move its cursor.
func (s *Streams) MovesCursor() bool {
	name := s.Getenv("TERM")
	return name != "" && name != "dumb"
}

// A serial console reports no size. Like less, kvsh then assumes the size of a VT100.
const (
	assumedWidth  = 80
	assumedHeight = 24
)

// ScreenWidth returns the width of the terminal in columns, or a default if it is unknown.
func (s *Streams) ScreenWidth() int {
	if s.Width == nil {
		return assumedWidth
	}
	return cmp.Or(s.Width(), assumedWidth)
}

// ScreenHeight returns the height of the terminal in lines. It returns 40 if the height is unknown,
// or if stdout is not a terminal.
func (s *Streams) ScreenHeight() int {
	if s.Height != nil && s.OutTerminal {
		n := s.Height()
		if n > 0 {
			return n
		}
	}
	return 40
}

// StateDir returns kvsh's folder in the user's state directory, or "" if the user has none.
func (s *Streams) StateDir() string {
	dir := s.UserDir("XDG_STATE_HOME", ".local", "state")
	if dir == "" {
		return ""
	}
	return ospath.Join(dir, "kvsh")
}

// HistoryFile returns the path of the shell's command history, or "" if the user has no state directory.
func (s *Streams) HistoryFile() string {
	dir := s.StateDir()
	if dir == "" {
		return ""
	}
	return ospath.Join(dir, "history")
}
