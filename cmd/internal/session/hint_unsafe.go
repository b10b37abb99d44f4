package session

import (
	"net"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/notice"
	"kvsh/engine/remote"
)

// unsafeServerHint returns the steps that make a Redis server safe for a new database, followed by
// the way to accept its risks instead.
func (s *Session) unsafeServerHint(e *remote.UnsafeError) notice.Notice {
	var steps []notice.Command
	if e.LacksAOF {
		steps = append(steps, redisCLI(e, "config", "set", "appendonly", "yes").WithLabel("turn on the append-only file"))
	}
	if e.EvictingPolicy != "" {
		steps = append(steps, redisCLI(e, "config", "set", "maxmemory-policy", "noeviction").WithLabel("stop the eviction, for all applications"))
	}
	if len(steps) > 0 {
		// A Redis that restarts with appendonly off ignores its append-only file.
		steps = append(steps, redisCLI(e, "config", "rewrite").WithLabel("make that survive a restart, in redis.conf or with"))
	}
	if e.IsUnknown {
		steps = append(steps, notice.Command{Base: notice.InSh, Label: "if this user may not run INFO, grant +info"})
	}
	if e.MayFailOver {
		steps = append(steps, s.withURLOption(e.URL, "acks=1").WithLabel("make each write wait for N replicas, with acks=N in the URL"))
	}
	steps = append(steps, s.withURLOption(e.URL, "loss=allow").WithLabel("or accept the risk, with loss=allow in the URL"))

	// The text of a hint introduces its first command.
	text := steps[0].Label
	steps[0].Label = ""
	return notice.Note(text, steps...)
}

// redisCLI returns a command for the server that e is about. It asks for the password.
func redisCLI(e *remote.UnsafeError, command ...string) notice.Command {
	host, port, _ := net.SplitHostPort(e.Server)
	words := []string{"redis-cli", "-h", host, "-p", port}
	if strings.HasPrefix(e.URL, "rediss:") {
		words = append(words, "--tls")
	}
	if e.User != "" {
		words = append(words, "--user", e.User)
	}
	if e.HasPassword {
		words = append(words, "--askpass")
	}
	return notice.Sh(append(words, command...)...)
}

// withURLOption returns a command that creates the database at url with one more option. That is the
// command that has failed if it was given in kvsh's arguments, and otherwise init.
func (s *Session) withURLOption(url, option string) notice.Command {
	extended := url + "?" + option
	if strings.Contains(url, "?") {
		extended = url + "&" + option
	}

	hasURL := func(word string) bool { return strings.HasSuffix(word, url) }
	switch {
	case s.Origin == FromArgs && slices.ContainsFunc(s.Args, hasURL):
		return notice.Respell(url, extended)
	case s.Origin == FromArgs && url == s.Path():
		// The URL is from KVSH_DB, whose password still goes to the same servers.
		return notice.Sh(append([]string{"kvsh", extended}, s.Args...)...)
	}
	return notice.Sh("kvsh", extended, "init")
}
