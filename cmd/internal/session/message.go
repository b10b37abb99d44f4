package session

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"kvsh/engine"
)

// A commit of a script records its Place, so that the log shows where to resume after a kill. A log
// record has no field for it, so it is stored at the end of the message, after placeMarker.
// Whatever shows or searches a message takes the two apart with SplitMessage.

// placeMarker begins with NUL, which no argument of a process can contain.
const placeMarker = "\x00at "

// outlineMarker ends a stored message that is an Outline, after its Place if it has one. It equals
// placeMarker, so that a program that knows only places shows the message without it.
const outlineMarker = placeMarker

// A Place is where a command ends in a script, which is how far the script has got once that
// command has committed. The zero Place stands for a command that is not in a file or on stdin.
//
//	job.kvsh:7                 the command ends on line 7
//	job.kvsh:7:12              it ends with byte 12 of line 7, and another command follows there
//	job.kvsh:7 > part.kvsh:3   it ends on line 3 of a file that line 7 runs with .read
type Place struct {
	Script string // see Enter
	Line   int    // from 1
	Column int    // in bytes, from 1; 0 for the last command of a line
}

// maxScriptName is how many bytes of a script's name each of its commits stores.
const maxScriptName = 100

// Enter returns Place.Script for a script that the command at p runs.
func (p Place) Enter(name string) string {
	if len(name) > maxScriptName {
		name = "…" + strings.ToValidUTF8(name[len(name)-maxScriptName:], "")
	}
	if p.IsZero() {
		return name
	}
	return p.String() + " > " + name
}

// IsZero reports whether p is in no script.
func (p Place) IsZero() bool { return p.Script == "" }

func (p Place) String() string { return string(p.appendTo(nil)) }

func (p Place) appendTo(text []byte) []byte {
	text = append(text, p.Script...)
	text = strconv.AppendInt(append(text, ':'), int64(p.Line), 10)
	if p.Column > 0 {
		text = strconv.AppendInt(append(text, ':'), int64(p.Column), 10)
	}
	return text
}

// WithMessage returns a context whose commits record --message, or else fallback, and s.Place. The
// place is left out if the message leaves no room for it.
func (s *Session) WithMessage(ctx context.Context, fallback string) context.Context {
	return withPlace(ctx, cmp.Or(s.Settings.Message, fallback), s.Place, "")
}

// WithPlaceBefore is like WithMessage, for a command whose work goes on after its commit. The log
// then says that the script has got up to that command, so a resumed script repeats just that one.
func (s *Session) WithPlaceBefore(ctx context.Context) context.Context {
	return withPlace(ctx, s.Settings.Message, s.PlaceBefore, "")
}

// withPlace returns a context whose commits store message, place and ending, in that order.
func withPlace(ctx context.Context, message string, place Place, ending string) context.Context {
	if place.IsZero() {
		return engine.WithMessage(ctx, message+ending)
	}

	stored := append(make([]byte, 0, 128), message...)
	stored = place.appendTo(append(stored, placeMarker...))
	stored = append(stored, ending...)
	if len(stored) > engine.MaxMessageSize {
		return engine.WithMessage(ctx, message+ending)
	}
	return engine.WithMessage(ctx, string(stored))
}

// SplitMessage returns the two parts of a stored message. Either may be empty.
func SplitMessage(stored string) (message, place string) {
	message, place, _ = strings.Cut(strings.TrimSuffix(stored, outlineMarker), placeMarker)
	return message, place
}

// IsOutline reports whether a stored message is the Outline of a bulk write, or of several.
func IsOutline(stored string) bool { return strings.HasSuffix(stored, outlineMarker) }
