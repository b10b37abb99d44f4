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
// no data file, --encoding is about the scripts instead. Import has flags of its own by these names.

// CheckReading refuses a value of these flags that is invalid, or that the line would ignore. c is
// the root command if the line runs scripts or the shell.
func (s *Session) CheckReading(c *cobra.Command, operands []string) error {
	if s.Settings.Reading == (datafile.Reading{}) {
		return nil
	}
	options := s.Settings.Reading.ImportOptions("")
	if err := options.CheckTable(); err != nil {
		return exit.AsUsage(err)
	}
	if IsDataFile(s.Path()) || slices.ContainsFunc(operands, IsDataFile) {
		return nil
	}

	isScriptFile := func(sc Script) bool { return sc.File }
	readsStdin := len(s.Settings.Scripts) == 0 && !s.InTerminal
	readsScript := !c.HasParent() && (readsStdin || slices.ContainsFunc(s.Settings.Scripts, isScriptFile))
	switch {
	case c.Flags().Changed("decimal"), c.Flags().Changed("dates"):
		return exit.Usagef("--decimal and --dates apply only to import, and to a query on a data file").
			WithHint("import the file again with the flag, or import an export of the database with it")
	case c.Flags().Changed("encoding") && !readsScript:
		return exit.Usagef("--encoding applies only to import, to a query on a data file, and to a script from -f or stdin")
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
