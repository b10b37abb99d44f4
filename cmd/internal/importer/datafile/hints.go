package datafile

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/format/files"
)

// This file builds the hints about a data file. Most are import commands that the user can paste.
// A hint does not read the file. If a command needs further flags, the import will name them.

// ImportCommands returns the shell commands that import a file: a plain import and, if the format
// has records with fields, an import that numbers them.
func ImportCommands(path string) []notice.Command {
	commands := []notice.Command{importCommand(path)}
	switch files.FormatOfName(path) {
	case files.CSV, files.TSV, files.JSON, files.JSONL:
		numbered := importCommand(path, "--number").WithLabel("if it has no field named key, number the records")
		commands = append(commands, numbered)
	}
	return commands
}

// MapImportCommand returns the shell command that imports each field of a JSON object as a key. It
// returns false unless the file has the name of a JSON file.
func MapImportCommand(path string) (_ notice.Command, ok bool) {
	return importCommand(path, "--format", files.JSONMap.String()), files.FormatOfName(path) == files.JSON
}

// importCommand returns the shell command that imports a file into a database named after it.
func importCommand(path string, flags ...string) notice.Command {
	return notice.Sh(slices.Concat(importWords(path), flags, []string{path})...)
}

// importWords returns the words of importCommand that precede the flags.
func importWords(path string) []string { return []string{"kvsh", stemOf(path) + ".kv", "import"} }

// stemOf returns the name of a file without its extensions and any leading dots or dashes, for use
// in the name of a database: orders for data/orders.csv.gz.
func stemOf(path string) string {
	stem, _, _ := strings.Cut(strings.TrimLeft(filepath.Base(path), ".-"), ".")
	return stem
}

// readingFlags are the flags that set a Reading, in the order of its fields.
var readingFlags = []string{"--encoding", "--decimal", "--dates"}

// suitsQuery reports whether a query can follow a suggestion, without an import.
func suitsQuery(s files.Suggestion) bool {
	return len(s.Flags) == 2 && slices.Contains(readingFlags, s.Flags[0])
}

// withImportHint adds an import command to the error of reading a file with the options in tried.
// It adds none after a read error, or if even numbered rows are refused and no flag would help.
func withImportHint(err error, tried files.ImportOptions) error {
	inputErr, ok := errors.AsType[*files.InputError](err)
	isAboutContent := ok && inputErr.Err == nil
	if !isAboutContent {
		return err
	}
	isDamaged := tried.Number && len(inputErr.Suggestions) == 0
	if isDamaged {
		return err
	}

	ways := inputErr.Suggestions
	if len(ways) > 0 && suitsQuery(ways[0]) {
		return &exit.Error{Err: err, Hint: notice.Note(ways[0].Text + ", use " + ways[0].Flags[0] + " " + quote.ForSh(ways[0].Flags[1]))}
	}

	hint := notice.Note("to read it with other flags, import it", suggestedImport(tried, inputErr))
	return &exit.Error{Err: err, Hint: hint}
}

// suggestedImport returns the import command for the first suggestion in inputErr, if there is one.
// Unless that suggestion chooses the keys, the command chooses them as tried did.
func suggestedImport(tried files.ImportOptions, inputErr *files.InputError) notice.Command {
	var suggestion files.Suggestion
	if len(inputErr.Suggestions) > 0 {
		suggestion = inputErr.Suggestions[0]
	}

	flags := suggestion.Flags
	choosesKey := slices.Contains(flags, "--key") || slices.Contains(flags, "--number")
	if !choosesKey {
		flags = slices.Concat(keyFlags(tried), flags)
	}
	for i, value := range []string{tried.Encoding, tried.Decimal, tried.Dates} {
		if value != "" {
			flags = slices.Concat(flags, []string{readingFlags[i], value})
		}
	}
	if suggestion.Convert == "" || len(suggestion.Flags) == 0 {
		return importCommand(tried.Name, flags...)
	}

	// The flags describe the converted file, so the command must include the conversion.
	source, formatFlags := Conversion(suggestion, tried.Name)
	command := notice.Sh(slices.Concat(importWords(tried.Name), flags, formatFlags)...)
	command.Source = source
	return command
}

// keyFlags returns the flags of import that choose the same keys as o.
func keyFlags(o files.ImportOptions) []string {
	switch {
	case o.Number:
		return []string{"--number"}
	case o.Key != "":
		return []string{"--key", o.Key}
	}
	return nil
}

// Conversion returns the shell command that converts the file at path as s suggests. The output of
// that command has no name to tell its format. So if path has an inner extension, as in a.csv.zst,
// and s has no --format, formatFlags holds the --format flag for import.
func Conversion(s files.Suggestion, path string) (source string, formatFlags []string) {
	extension := filepath.Ext(path)
	innerFormat := files.FormatOfName(strings.TrimSuffix(path, extension))
	if innerFormat != files.Unknown && !slices.Contains(s.Flags, "--format") {
		formatFlags = []string{"--format", innerFormat.String()}
	}

	template := s.Convert
	program, _, _ := strings.Cut(template, " ")
	needsPlainText := slices.Contains([]string{"awk", "head", "jq", "python3", "sed"}, program)
	if needsPlainText && strings.EqualFold(extension, ".gz") {
		// Turn "PROGRAM %s" or "PROGRAM < %s" into a filter that reads the output of gzip.
		filter := strings.TrimSuffix(strings.TrimSuffix(template, " %s"), " <")
		template = "gzip -dc %s | " + filter
	}
	return fmt.Sprintf(template, quote.ForSh(path)), formatFlags
}

// needsKeyError returns the usage error for a table that is compared without --key. The caller must
// have checked suggestsNumbers(refusal), which ensures that refusal is a *files.InputError.
func needsKeyError(refusal error) error {
	inputErr, _ := errors.AsType[*files.InputError](refusal)
	hint := "name the column that identifies a row with --key FIELD"
	if key := suggestedKey(inputErr); key != "" {
		hint += ", such as --key " + quote.ForSh(key)
	}
	return exit.Usagef("%s is a table, and comparing tables needs --key", inputErr.Name).WithHint(hint)
}

// suggestedKey returns the first field that the reader suggests for --key, or "".
func suggestedKey(inputErr *files.InputError) string {
	for _, s := range inputErr.Suggestions {
		if i := slices.Index(s.Flags, "--key"); i >= 0 {
			return s.Flags[i+1]
		}
	}
	return ""
}
