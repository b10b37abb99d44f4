package session

import (
	"cmp"

	"kvsh/format"
)

// AsTyped returns a command as the user would type it here: at the prompt without kvsh, elsewhere for sh and with the
// database if the user has named it. It returns "" if a terminal could not show the command as it is.
func (s *Session) AsTyped(words ...string) string {
	return JoinWords(append(s.commandPrefix(words[0]), words...), s.Origin == FromShell)
}

// Piped is AsTyped for a command that reads the output of from, a command of sh. The prompt cannot pipe into a
// command, so there the result is for another terminal.
func (s *Session) Piped(from string, words ...string) string {
	to := s.AsTyped(words...)
	if s.Origin == FromShell {
		to = JoinWords(append([]string{"kvsh", "-d", s.Settings.DB}, words...), false)
	}
	if to == "" || format.Safe(from) != from {
		return ""
	}
	return from + " | " + to
}

// commandPrefix returns the words that come before a command on the database of this line.
func (s *Session) commandPrefix(command string) []string {
	db, namesFiles := cmp.Or(s.LineDB, s.Settings.DB), command == "-d"
	switch {
	case s.Origin == FromShell && s.LineDB != "" && !namesFiles:
		return []string{"-d", db}
	case s.Origin == FromShell:
		return nil
	case db == "" || namesFiles:
		return []string{"kvsh"}
	case !NamesDatabase(db) || db[0] == '-':
		return []string{"kvsh", "-d", db}
	}
	return []string{"kvsh", db}
}
