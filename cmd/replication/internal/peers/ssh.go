package peers

import (
	"slices"
	"strings"
	"unicode"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
)

// An SSHTarget is a database on another machine, written as HOST:PATH.
type SSHTarget struct {
	Host string // as ssh takes it, perhaps with USER@
	Path string

	operand string // as the user wrote it
	isKnown bool   // an earlier sync has reached it, so it is not a mistyped local path
}

// ParseSSHTarget splits a name for which dbpath.IsSSHTarget is true. An IPv6 address is written in brackets.
func ParseSSHTarget(name string) (SSHTarget, error) {
	host, path, _ := strings.Cut(name, ":")
	if user, rest, ok := strings.Cut(name, "["); ok && strings.Contains(host, "[") {
		address, rest, ok := strings.Cut(rest, "]:")
		if !ok {
			return SSHTarget{}, exit.Usagef("%s: an IPv6 address is written as [ADDRESS]:PATH", quote.Word(name))
		}
		host, path = user+address, rest
	}

	machine := host[strings.LastIndexByte(host, '@')+1:]
	isSpecial := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("@.-_:%+", r)
	}
	switch {
	case machine == "" || host[0] == '-' || machine[0] == '-' || strings.ContainsFunc(host, isSpecial):
		return SSHTarget{}, exit.Usagef("%s is not a valid host name", quote.Word(host)).
			WithHint("HOST:PATH means ssh; for a local path with a colon, put ./ in front")
	case path == "":
		return SSHTarget{}, exit.Usagef("%s: the database path is missing after the colon", quote.Word(name))
	}
	return SSHTarget{Host: host, Path: path, operand: name}, nil
}

// sshPrefix begins the command that kvsh runs for HOST:PATH. -T asks for no terminal, and the
// keepalive options make ssh give up on a dead connection after about 45 seconds.
var sshPrefix = []string{"ssh", "-T", "-o", "ServerAliveInterval=15", "-o", "ServerAliveCountMax=3", "--"}

// isImpliedSSH reports whether a program comes from SSHTarget.Command, and not from the user.
func isImpliedSSH(program []string) bool {
	return len(program) > len(sshPrefix) && slices.Equal(program[:len(sshPrefix)], sshPrefix)
}

// Command returns the ssh command that runs kvsh with the given arguments on the remote database.
func (r SSHTarget) Command(args ...string) []string {
	return append(slices.Clone(sshPrefix), r.Host, "kvsh -d "+r.quotedPath()+" "+strings.Join(args, " "))
}

// quotedPath returns the path as a word for the remote shell.
func (r SSHTarget) quotedPath() string {
	if rest, ok := strings.CutPrefix(r.Path, "~/"); ok {
		return "~/" + quote.ForSh(rest) // the remote shell expands the tilde
	}
	if r.Path[0] != '/' {
		// With "./" in front, the remote kvsh cannot take the path for a flag or a URL.
		return quote.ForSh("./" + r.Path)
	}
	return quote.ForSh(r.Path)
}

// spelledOut returns a correction of the user's command line in which an explicit ssh command, with
// the arguments args for kvsh, replaces HOST:PATH. The command goes after any flags:
//
//	send HOST:PATH --follow
//	send --follow -- ssh HOST /path/to/kvsh -d ./PATH receive
func (r SSHTarget) spelledOut(line, args []string) notice.Command {
	ssh := []string{"--", "ssh", r.Host, "/path/to/kvsh", "-d", r.quotedPath()}
	for i, word := range slices.Backward(line) {
		if word == r.operand {
			return notice.Fix(len(line)-i, slices.Concat(line[i+1:], ssh, args)...)
		}
	}
	return notice.Command{}
}

// The exit statuses of ssh that have a hint.
const (
	commandNotFound = 127 // the remote shell did not find kvsh
	sshFailed       = 255 // ssh itself failed, and not the remote command
)

// Explain returns a clearer error for err, the failure of the ssh command, if the exit status tells
// the cause. Otherwise it returns nil. line is the user's command line, which a hint corrects, and
// args are the arguments that were passed to Command.
func (r SSHTarget) Explain(line []string, err error, args ...string) error {
	// Look for the exit status of ssh. It is marked as reported, unlike a failure to start ssh.
	failure := exit.FindError(err, func(e *exit.Error) bool { return e.Code != 0 })
	if failure == nil || !exit.IsReported(failure) {
		return nil
	}

	switch failure.Code {
	case sshFailed:
		e := &exit.Error{Code: exit.IO, Msg: "the ssh connection to " + r.Host + " failed"}
		if !r.isKnown {
			e.Hint = notice.Hint("HOST:PATH means ssh; ports and keys are set in ~/.ssh/config. For a local path with a colon, put ./ in front")
		}
		return e
	case commandNotFound:
		return &exit.Error{
			Code: commandNotFound, Msg: "kvsh is not in the PATH on " + r.Host,
			Hint: notice.Note("ssh runs commands without reading .profile. Install kvsh in /usr/local/bin there, or give its full path", r.spelledOut(line, args)),
		}
	}
	return nil
}
