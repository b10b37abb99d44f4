package session

import (
	"path/filepath"

	"kvsh/repl"
)

// Keymap returns the keymap of the shell. Until .set chooses one, it is the editing mode in the user's inputrc.
func (s *Session) Keymap() string {
	if s.Settings.Keymap == "" {
		s.Settings.Keymap = "emacs"
		if repl.InputrcSelectsVi(s.Getenv) {
			s.Settings.Keymap = "vi"
		}
	}
	return s.Settings.Keymap
}

// HistoryFile returns the file with the commands that were typed at the prompt, or "" if the user has no directory for
// it.
func (s *Streams) HistoryFile() string {
	dir := s.UserDir("XDG_STATE_HOME", ".local", "state")
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, "kvsh", "history")
}

// HistoryScope identifies the open database in the command history, wherever the shell was started.
func (s *Session) HistoryScope() string { return s.absolutePath() }
