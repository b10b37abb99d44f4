package session

import "path/filepath"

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
