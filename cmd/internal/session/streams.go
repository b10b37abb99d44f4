package session

import (
	"io"
	"os"
	"path/filepath"

	"kvsh/engine/manifest"
	"kvsh/repl"
)

// Streams is what a session knows of the process and its terminal.
type Streams struct {
	In          io.Reader
	Out, Err    io.Writer
	InTerminal  bool
	OutTerminal bool
	ErrTerminal bool
	Width       func() int                  // columns of the terminal; called only with OutTerminal
	Height      func() int                  // rows of the terminal, or 0; nil: there is no pager
	LookupEnv   func(string) (string, bool) // the environment
	Editor      repl.Editor                 // reads the lines of the shell; nil: one for the terminal

	// Signals is a proc.SignalWatcher, which describes the methods; nil: signals are left to the caller.
	Signals interface {
		Watch()
		WatchLate()
		Hold()
		End()
		KeepInterrupts()
	}
}

// WatchSignals makes a signal cancel the context of the command that runs, so that the command can end in order.
func (s *Streams) WatchSignals() {
	if s.Signals != nil {
		s.Signals.Watch()
	}
}

func (s *Streams) Getenv(name string) string {
	value, _ := s.LookupEnv(name)
	return value
}

// UserDir returns the directory for one kind of files of the user: the value of the variable, or else a path in the home
// directory. It returns "" if both are missing.
//
// UserDir ignores relative paths, because they depend on the directory in which kvsh starts. Root gets no directory in the
// home of another user. Some versions of sudo keep HOME: then root would run the commands of that user's rc file, and
// write to files that may be links.
func (s *Streams) UserDir(variable string, inHome ...string) string {
	if dir := s.Getenv(variable); filepath.IsAbs(dir) {
		return dir
	}
	home := s.Getenv("HOME")
	if !filepath.IsAbs(home) {
		return ""
	}
	if info, err := os.Stat(home); err == nil && os.Geteuid() == 0 && manifest.CheckOwner(home, info) != nil {
		return ""
	}
	return filepath.Join(append([]string{home}, inHome...)...)
}

// MovesCursor reports whether the terminal can move its cursor.
func (s *Streams) MovesCursor() bool {
	name := s.Getenv("TERM")
	return name != "" && name != "dumb"
}

// ScreenHeight returns the number of lines of the terminal, or a guess.
func (s *Streams) ScreenHeight() int {
	if s.Height != nil && s.OutTerminal {
		if n := s.Height(); n > 0 {
			return n
		}
	}
	return 40
}
