package session

import (
	"slices"

	"kvsh/cmd/internal/datafile"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/format/charset"

	"github.com/spf13/cobra"
)

// The global flags --encoding, --decimal and --dates say how to read a data file. If the database is
// no data file, --encoding is about the scripts instead. Import has flags of its own by these names,
// so that it does not inherit those of a script.

// CheckReading refuses a value of these flags that is invalid, or a line that reads no file. If they
// precede an import, it hands them to that command. c is the root command if the line runs scripts or
// the shell.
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
		switch {
		case !global.Changed:
		case own != global && !own.Changed:
			_ = c.Flags().Set(name, global.Value.String()) // A string flag accepts any value.
		case own != global, readsFile:
		case name != "encoding":
			return exit.Usagef("--%s applies only to import, and to a query on a data file", name)
		case c.HasParent():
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
