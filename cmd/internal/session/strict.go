package session

import (
	"slices"
	"strings"
)

// strictVariable is the environment variable that turns strict mode on.
const strictVariable = "KVSH_STRICT"

// ReadStrictVariable sets strict mode as the environment says. An unknown value turns it on, which
// is the safer mistake.
func (s *Session) ReadStrictVariable() {
	value := strings.ToLower(s.Getenv(strictVariable))
	s.Settings.Strict = !slices.Contains([]string{"", "0", "false", "off", "no"}, value)
}

// strictEnvironment returns the variables that turn strict mode on or off for a program.
func (s *Session) strictEnvironment(isStrict bool) []string {
	switch {
	case isStrict:
		return []string{strictVariable + "=1"}
	case s.Getenv(strictVariable) != "":
		return []string{strictVariable + "=0"}
	}
	return nil
}

// CheckDoubts calls tell to find out whether strict mode refuses the command, and returns that
// refusal. Nothing that tell passes to Tell is printed. Outside strict mode, tell is not called.
func (s *Session) CheckDoubts(tell func()) error {
	if !s.DB.RefusesDoubts() {
		return nil
	}
	saved := s.Settings
	s.Settings.isMuted = true
	tell()
	s.Settings = saved
	return s.DB.Refusal()
}
