package history

import (
	"kvsh/cmd/internal/changes"
	"kvsh/cmd/internal/datafile"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/userfile"
)

// chooseFormats sets the Format of the sides that are unnamed data, from --format or else from
// their texts.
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
	if len(unnamed) == 0 && !o.patch { // --patch explains why it does not read a pipe
		return exit.Usagef("--format names the format of a pipe, but none is compared").
			WithHint("-m MODE chooses the output format, as in -m json")
	}
	f, err := userfile.ParseFormat(o.format)
	for _, side := range unnamed {
		side.Format = f
	}
	return err
}

func detectFormats(unnamed []*changes.Side, key string) (err error) {
	texts := make([][]byte, len(unnamed))
	for i, side := range unnamed {
		texts[i], side.Input, err = datafile.Peek(side.Input)
		if err != nil {
			return err
		}
		if texts[i] == nil {
			break // One program may fill both pipes, and cannot begin the next until this one is read.
		}
	}
	for i, f := range datafile.ChooseFormats(texts, key) {
		unnamed[i].Format = f
	}
	return nil
}
