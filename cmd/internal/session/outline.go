package session

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/format"
)

// An Outline is the command line of a bulk write without its values. The write records it as its
// message, unless the user has given --message:
//
//	import --key id /home/ada/people.csv            import people.csv
//	del -y --prefix user: -w mail=jo@example.org    del --prefix user: -w mail
//	edit -y --prefix order: --set owner=ada         edit --prefix order: --set owner
//	edit --prefix order: -- sed s/ada/jo/           edit --prefix order:
//
// forget erases values, but neither messages nor the names of keys. So an outline may name a file,
// keys and fields, but no operand of a condition, no new value and no word of a program. A command
// therefore builds its outline from the parts that it knows to be safe, and not from its line.
//
// The first element is the name of the command. Append flags as they are, and the user's words
// with the methods.
type Outline []string

// maxOutlineSize is the length in bytes after which an outline is cut off. It leaves room in the
// message for a Place.
const maxOutlineSize = 500

// With returns o with a flag and its operand, or just the operand if flag is empty. If the operand
// is empty, it returns o.
func (o Outline) With(flag, operand string) Outline {
	if operand == "" {
		return o
	}
	if flag != "" {
		o = append(o, flag)
	}
	return append(o, format.Word([]byte(withoutCredentials(operand))))
}

// WithFields returns o with a flag and the fields that it applies to, as in "-w status,total".
func (o Outline) WithFields(flag string, fields []string) Outline {
	var distinct []string
	for _, field := range fields {
		if !slices.Contains(distinct, field) {
			distinct = append(distinct, field)
		}
	}
	return o.With(flag, strings.Join(distinct, ","))
}

// WithFile returns o with the last element of a path or a URL. Stdin and pipes such as /dev/fd/63
// have no name that is worth recording.
func (o Outline) WithFile(path string) Outline {
	if path == "-" || path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") {
		return o
	}
	if hidden := withoutCredentials(path); hidden != path {
		return o.With("", hidden)
	}

	// wget keeps the query of a URL, which may have a token, in the name of the file.
	name, _, _ := strings.Cut(filepath.Base(path), "?")
	return o.With("", name)
}

// withoutCredentials cuts a URL off after its scheme if it has a user, a query or a fragment. Any
// of them may hold a password or a token, under any name.
func withoutCredentials(word string) string {
	scheme, rest, isURL := strings.Cut(word, "://")
	if isURL && strings.ContainsAny(rest, "@?#") {
		return scheme + "://…"
	}
	return word
}

// WithOutline is like WithMessage for a bulk write, and adds the column family to its outline. In
// an open transaction, the outline waits for the commit; see WithOutlines.
func (s *Session) WithOutline(ctx context.Context, o Outline) context.Context {
	o = o.With("--cf", s.Settings.Family)
	text := strings.Join(o, " ")
	ctx = dbconn.WithOutline(ctx, text)

	// The name of a command alone does not say which keys were meant, so it is an ordinary
	// message, which log shows after the keys.
	if len(o) == 1 {
		return s.WithMessage(ctx, text)
	}
	return s.WithOutlines(ctx, []string{text})
}

// WithOutlines is like WithMessage for a commit that consists of some bulk writes, or of none.
func (s *Session) WithOutlines(ctx context.Context, outlines []string) context.Context {
	if s.Settings.Message != "" || len(outlines) == 0 {
		return s.WithMessage(ctx, "")
	}

	text := strings.Join(outlines, "; ")
	if len(text) > maxOutlineSize {
		text = strings.ToValidUTF8(text[:maxOutlineSize], "") + "…"
	}
	return withPlace(ctx, text, s.Place, outlineMarker)
}
