package importexport

import (
	"context"
	"fmt"
	"io"
	"os"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/datafile"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/userfile"
	"kvsh/format/files"
	"kvsh/format/secret"
)

// This file decides where an export goes, in which format, and whether the file that it replaces
// must be kept. The first of these that names a format wins:
//
//	1. --format
//	2. the extension of the file after --output, or after > in the kvsh shell, if export can write
//	   that format
//	3. the output mode (-m)
//	4. the default, which is JSON lines
//
// Package userfile examines and replaces the user's files.

// An exportTarget says where and how an export is written.
type exportTarget struct {
	// isStdout is true if the export goes to the command's output, and not to --output FILE.
	isStdout bool

	// name is the file of --output. With isStdout, it is the file after > or >>, or "" if there is
	// none whose name may choose the format; see redirectedName.
	name string

	format          files.Format
	isDefaultFormat bool // nothing has chosen the format

	// keepsOldFile is true if the file that is replaced must survive under another name.
	keepsOldFile bool
}

func (t exportTarget) hasName() bool { return t.name != "" }

// describeFormat returns a notice that says in which format the file is written.
func (t exportTarget) describeFormat() string {
	if t.isDefaultFormat {
		return t.name + " is written as jsonl; for another format, use --format or an extension such as .csv"
	}
	return fmt.Sprintf("%s is written as %s", t.name, t.format)
}

// chooseExportTarget returns the target, and tells the user if its format may be a surprise.
func chooseExportTarget(ctx context.Context, s *session.Session, o exportOptions) (exportTarget, error) {
	if userfile.PromisesEncryption(o.output) {
		return exportTarget{}, exit.Usagef("%s would not be encrypted, despite its extension", quote.Word(o.output)).
			WithHint("leave out -o, and pipe the export into the program that encrypts it")
	}

	t := exportTarget{name: o.output, isStdout: o.output == "" || userfile.IsStdout(o.output)}
	if t.isStdout {
		t.name = redirectedName(s)
	}

	chosen, err := chooseExportFormat(s, o, t.name)
	if err != nil {
		return exportTarget{}, err
	}
	t.format = chosen
	if chosen == files.Unknown {
		t.format, t.isDefaultFormat = files.JSONL, true
	}

	replacesFile := !t.isStdout && !s.Settings.DryRun
	t.keepsOldFile = replacesFile && mustKeepOldFile(ctx, s, o, t)

	// If the old file is kept, this notice follows the export instead, and names the copy.
	if t.isDefaultFormat && !t.keepsOldFile {
		tellOfDefaultFormat(s, t)
	}
	return t, nil
}

// tellOfDefaultFormat says that a named file gets JSON lines. That is a warning if its extension
// promises another format, as .xlsx does.
func tellOfDefaultFormat(s *session.Session, t exportTarget) {
	switch {
	case userfile.PromisesOtherFormat(t.name):
		s.Warn(t.describeFormat())
	case t.hasName():
		s.Note(t.describeFormat())
	}
}

// chooseExportFormat returns the format that --format, the file name or the output mode chooses, or
// files.Unknown if none of them does.
func chooseExportFormat(s *session.Session, o exportOptions, name string) (files.Format, error) {
	named := files.FormatOfName(name)
	if o.format != "" {
		given, err := userfile.ParseFormat(o.format)
		if err != nil {
			return files.Unknown, err
		}
		if given.IsWritten() && !fitsExtension(given, named) {
			s.Note(fmt.Sprintf("%s is written as %s, although its extension suggests %s", name, given, named))
		}
		return given, nil
	}

	if named.IsWritten() {
		return named, nil
	}
	return formatOfOutputMode(s)
}

// fitsExtension reports whether format f is no surprise in a file. named is the format that the
// file's extension suggests.
func fitsExtension(f, named files.Format) bool {
	switch named {
	case files.Unknown, files.YAML, files.TOML:
		// Import looks at the content of such a file.
		return true
	case files.CSV:
		return f == files.CSV || f == files.Sheet
	case files.Dump:
		return f == files.Dump || f == files.LMDB
	}
	return f == named
}

// formatOfOutputMode returns the format that has the name of the output mode. It returns
// files.Unknown if there is none, or if that is the default format anyway.
func formatOfOutputMode(s *session.Session) (files.Format, error) {
	output := s.Options()
	isTableForPeople := output.IsDrawn() && output.HasColumns()
	if isTableForPeople {
		return files.Unknown, exit.Usagef("export does not support the output mode %s", output.Mode).
			WithHint(fmt.Sprintf(`use "list -m %s" to print a table, or choose an export format with --format`, output.Mode))
	}

	f, err := files.ParseFormat(s.Settings.Mode.String())
	if err != nil || !f.IsWritten() || f == files.JSONL {
		return files.Unknown, nil
	}
	return f, nil
}

// redirectedName returns the file after > or >> if its name may choose the format, or else "".
func redirectedName(s *session.Session) string {
	// The file after ".read script >" also gets the output of other commands.
	isShared := s.FilesRead > 0
	if isShared || (s.Appends && !contentFitsName(s.OutFile)) {
		return ""
	}
	return s.OutFile
}

// contentFitsName reports whether a file seems to have the format and compression that its name
// suggests. It returns false if the file is new or has plain JSON lines, because >> writes JSON
// lines to such a file whatever its name is.
func contentFitsName(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()

	start := make([]byte, 2)
	if _, err := f.Read(start); err != nil || start[0] == '{' {
		return false
	}
	isCompressed := backups.Detect(start) == backups.Compressed
	return isCompressed == userfile.IsCompressed(name)
}

// warnOfAppending warns if an export after >> leaves a CSV or TSV file that is not one table.
func warnOfAppending(s *session.Session, o exportOptions, t exportTarget) {
	named := files.FormatOfName(s.OutFile)
	isTableFile := named == files.CSV || named == files.TSV
	if !s.Appends || !isTableFile {
		return
	}

	switch {
	case t.format == files.JSONL && o.format == "":
		s.Alert(s.OutFile + " is written as jsonl; to get a table, start a new file with >")
	case t.format == named && t.hasName() && o.writesTable():
		s.Warn(t.name + " gets a second header; unless it equals the first, the appended rows will be misread")
	}
}

// mustKeepOldFile reports whether the file that the export replaces seems to be an original, which
// must be kept at userfile.KeptPath. An earlier export should not be kept: each file has only one
// such copy, so keeping the export could overwrite the copy of the real original.
//
// The guess can be wrong either way. A file whose extension names a format that export writes, such
// as .csv or .env, is normally replaced without a copy.
func mustKeepOldFile(ctx context.Context, s *session.Session, o exportOptions, t exportTarget) bool {
	info, err := os.Stat(t.name)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	database, err := os.Stat(s.Path())
	isBeingExported := err == nil && os.SameFile(info, database)
	copyPath := userfile.KeptPath(t.name)
	_, err = os.Lstat(copyPath)
	hasCopy := err == nil

	if isIrreplaceable(ctx, t.name) {
		return true
	}

	// A data file that is exported onto itself is kept the first time, whatever its format.
	if isBeingExported && !hasCopy {
		return true
	}

	// The copy that an earlier export has kept is irreplaceable, and must not be overwritten.
	if isIrreplaceable(ctx, copyPath) {
		return false
	}

	// An env export or a table can begin with any text, so its content does not identify it. If the
	// user has chosen the format, a text file is therefore taken for an earlier export when this
	// export is of such a kind, or when a kept copy exists already.
	isUnrecognizable := t.format == files.Env || o.writesTable()
	mayBeEarlierExport := !t.isDefaultFormat && (hasCopy || isUnrecognizable)
	if mayBeEarlierExport && !userfile.IsBinary(t.name) {
		return false
	}

	return userfile.HasOtherFormat(t.name, o.writesTable(), o.table.Key)
}

// isIrreplaceable reports whether a file holds a private key for secrets, a snapshot or a sqlite3
// database, whatever its name is.
func isIrreplaceable(ctx context.Context, name string) bool {
	_, err := secret.Source{File: name}.Load(ctx, io.Discard)
	isIdentity := err == nil
	return isIdentity || backups.HoldsSnapshot(name) || datafile.IsSQLite(name)
}
