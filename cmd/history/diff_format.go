package history

import (
	"kvsh/cmd/internal/importer/datafile"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/show/changes"
	"kvsh/cmd/internal/userfile"
)

// chooseFormats sets the Format of each side that is unnamed data: an input, such as a pipe, whose
// name reveals no format. It uses --format if that is given, and otherwise looks at the content.
func (o *diffOptions) chooseFormats(sides []changes.Side) error {
	var unnamed []*changes.Side
	for i := range sides {
		if sides[i].Input != nil {
			unnamed = append(unnamed, &sides[i])
		}
	}
	if o.format == "" {
		return detectFormats(unnamed, o.key)
	}

	// With --patch, a pipe counts as data only if --key is given too. runDiff has a better hint for
	// that case.
	if len(unnamed) == 0 && !o.patch {
		return exit.Usagef("--format names the format of a pipe, but none is compared").
			WithHint("-m MODE chooses the output format, as in -m json")
	}

	f, err := userfile.ParseFormat(o.format)
	for _, side := range unnamed {
		side.Format = f
	}
	return err
}

// detectFormats sets the Format of the sides from their content. It replaces each Input that it has
// peeked at with a reader that starts over. key is the value of --key.
func detectFormats(unnamed []*changes.Side, key string) (err error) {
	texts := make([][]byte, len(unnamed))
	for i, side := range unnamed {
		texts[i], side.Input, err = datafile.Peek(side.Input)
		if err != nil {
			return err
		}
		if texts[i] == nil {
			// The input is too large for Peek, so part of it is still unread. If one program fills
			// both pipes, it cannot begin the next pipe yet, and peeking at that pipe would block.
			break
		}
	}

	for i, f := range datafile.ChooseFormats(texts, key) {
		unnamed[i].Format = f
	}
	return nil
}
