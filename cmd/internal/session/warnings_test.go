package session

import (
	"strings"
	"testing"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
)

// The kind of a notice decides how it is shown, whatever its text is. A suggested command is for the database of the notice.
func TestNoticesAreShownByKind(t *testing.T) {
	const cutOff = "text\nto see what was cut off:\n      "
	for _, c := range []struct {
		path  string
		kind  engine.NoticeKind
		quiet bool
		want  string
	}{
		{"own.kv", 0, false, "text\n"},
		{"own.kv", engine.NoticeCreated, true, ""},
		{"own.kv", engine.NoticeNetwork, false, "text\n"},
		{"own.kv", engine.NoticeNetwork, true, ""},
		{"own.kv", engine.NoticeWarning, true, "warning: text\n"},
		{"own.kv", engine.NoticeQuarantined, true, ""},
		{"own.kv", engine.NoticeQuarantined, false, cutOff + "kvsh own.kv log --uncommitted\n"},
		{"other.kv", engine.NoticeQuarantined, false, cutOff + "kvsh -d other.kv log --uncommitted\n"},
	} {
		var stdout, stderr strings.Builder
		noVariables := func(string) (string, bool) { return "", false }
		s := NewSession(terminal.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr, LookupEnv: noVariables})
		s.Settings.DB, s.Settings.Quiet = "own.kv", c.quiet
		s.NoticesOf(c.path)(engine.Notice{Kind: c.kind, Text: "text"})
		if got := stderr.String(); got != c.want {
			t.Errorf("a notice of kind %d about %s, quiet %v, prints %q, want %q", c.kind, c.path, c.quiet, got, c.want)
		}
	}
}

// A note may begin with a user's word, such as a file called "warning". Only its kind gives it a color.
func TestNoticesAreColoredByKind(t *testing.T) {
	var stdout, stderr strings.Builder
	xterm := func(name string) (string, bool) { return map[string]string{"TERM": "xterm"}[name], name == "TERM" }
	s := NewSession(terminal.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr, ErrTerminal: true, LookupEnv: xterm})
	s.Origin = FromShell
	s.Tell(notice.Note("warning: a"), notice.Note("hint: b"))
	s.Tell(notice.Note("c").As(notice.KindWarning), notice.Alert("d").As(notice.KindHint))
	s.NoticesOf("own.kv")(engine.Notice{Kind: engine.NoticeNetwork, Text: "e"})
	const want = "warning: a\nhint: b\n\x1b[35mwarning: c\x1b[0m\n\x1b[1mhint:\x1b[0m d\n\x1b[35me\x1b[0m\n"
	if got := stderr.String(); got != want {
		t.Errorf("the notices are %q, want %q", got, want)
	}
}
