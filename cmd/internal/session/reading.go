package session

import (
	"fmt"
	"slices"

	"kvsh/cmd/internal/importer/datafile"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/format/charset"

	"github.com/spf13/cobra"
)

// The global flags --encoding, --decimal and --dates say how to read a data file. If the database is
// not a data file, --encoding applies to scripts instead. Import has its own flags with these names,
// so an import inside a script does not inherit the script's encoding.

// CheckReading refuses these flags if a value is invalid, or if the command reads no file. If they
// precede an import, it passes them on to that command. c is the root command if the line runs
// scripts or the shell.
func (s *Session) CheckReading(c *cobra.Command, operands []string) error {
	if s.Settings.Reading == (datafile.Reading{}) {
		return nil
	}
	options := s.Settings.Reading.ImportOptions("")
	if err := options.CheckTable(); err != nil {
		return exit.AsUsage(err)
	}

	readsFile := IsDataFile(s.Path()) || slices.ContainsFunc(operands, IsDataFile) || slices.Contains(operands, "-")
	for _, name := range []string{"encoding", "decimal", "dates"} {
		global, own := c.Root().PersistentFlags().Lookup(name), c.Flags().Lookup(name)
		if !global.Changed {
			continue
		}

		// The --encoding of import overrides the global flag. The other two flags refuse a second value.
		hasOwnFlag := own != global
		isOverridden := name == "encoding" && own.Changed
		if hasOwnFlag && !isOverridden {
			if err := own.Value.Set(global.Value.String()); err != nil {
				return fmt.Errorf("--%s: %w", name, err)
			}
			own.Changed = true
		}
		if hasOwnFlag || readsFile {
			continue
		}

		if name != "encoding" {
			return exit.Usagef("--%s applies only to import, and to a query on a data file", name)
		}
		if c.HasParent() {
			return exit.Usagef("--encoding applies only to import, to a query on a data file, and to scripts")
		}
	}
	return nil
}

// ScriptEncoding returns the encoding of script files, or "" if none was named.
func (s *Session) ScriptEncoding() string {
	if s.Settings.Reading.Encoding == "" || IsDataFile(s.Path()) {
		return ""
	}
	return s.Settings.Reading.Encoding
}

// withEncodings adds the names of the encodings to a hint.
func withEncodings(hint notice.Notice) notice.Notice {
	const title = "the usual encodings, by language or region; iconv converts others:"
	if hint.IsZero() {
		hint.Text = title
	} else {
		hint.Commands = append(hint.Commands, notice.Command{Label: title})
	}
	for _, line := range charset.Regions() {
		hint.Commands = append(hint.Commands, notice.Command{Label: line})
	}
	return hint
}
