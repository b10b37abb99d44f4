package datafile

import (
	"bufio"
	"context"
	"io"
	"os"
	"slices"
	"unicode"

	"kvsh/cmd/internal/importer"
	"kvsh/engine/vfs"
	"kvsh/format/files"
)

// This file converts an input that has no name to tell its format, such as the pipe in
//
//	ssh host cat app.toml | kvsh diff app.toml -
//
// The content alone cannot tell the formats of settings apart, because much TOML is also valid INI.
// So the input is copied to a temporary file, and read in several formats until one succeeds. If it
// is compared with a settings file, the format of that file normally comes first.
//
// Options (datafile.go) describe the input. An importer.Snapshot is the result: a temporary,
// read-only database. A refusal is the error with which a format rejects the input.

// byDetection stands, in a list of formats, for the format that import detects from the content.
const byDetection = files.Unknown

// convertInput converts o.Input. read has the options of the import, apart from the format.
func convertInput(ctx context.Context, read files.ImportOptions, o Options) (*importer.Snapshot, error) {
	// A pipe can be read only once, and may not fit in memory.
	var size int64
	copied, err := vfs.WriteUnlinked(os.TempDir(), "input", func(out io.Writer) (err error) {
		size, err = io.Copy(out, o.Input)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer copied.Close()

	text := io.NewSectionReader(copied, 0, size)
	comparedFormat := settingsFormat(o.ComparedWith)

	// With a key field, the input is probably a table, which the formats of settings would misread.
	// Only TOML is strict enough to refuse a table, and so to be worth trying first.
	mayBeTable := o.Key != "" && o.Format == files.Unknown
	if mayBeTable && comparedFormat != files.TOML {
		// INI keeps every byte of a value, so it serves if the other side is read in the same way.
		if (comparedFormat == files.INI || o.ComparedWith == "-") && mayBeTOMLOrINI(text) {
			read.Format = files.INI
		}
		return importer.Convert(ctx, text, read)
	}
	return convertByTrial(ctx, text, read, comparedFormat, o)
}

// mayBeTOMLOrINI reports whether import refuses a text because it is valid in both formats.
func mayBeTOMLOrINI(text *io.SectionReader) bool {
	detected, err := files.NewImporter(fromStart(text), files.ImportOptions{})
	return err == nil && detected.MayHaveMisreadTOML()
}

// convertByTrial converts a text in the first format that accepts it.
func convertByTrial(ctx context.Context, text *io.SectionReader, read files.ImportOptions, comparedFormat files.Format, o Options) (*importer.Snapshot, error) {
	formats, err := formatsToTry(text, comparedFormat, o)
	if err != nil {
		return nil, err
	}

	refusals := make(map[files.Format]error)
	for _, f := range formats {
		read.Format = f
		snapshot, err := convertText(ctx, text, read, o)
		if err == nil {
			return snapshot, nil
		}

		// The format fits, and only --key is missing. Another format would misread the records.
		if o.Key == "" && suggestsNumbers(err) {
			return nil, needsKeyError(err)
		}
		refusals[f] = err
	}

	// If the input should have had the format of the other file, that refusal explains most.
	// Otherwise the refusal of the detected format does.
	expectsComparedFormat := comparedFormat != files.Unknown && o.Key == ""
	if slices.Contains(formats, byDetection) && !expectsComparedFormat {
		return nil, refusals[byDetection]
	}
	return nil, refusals[formats[0]]
}

// convertText converts a text in read.Format. If JSON is refused as a list of records, it tries to
// take each field of the object as a key.
func convertText(ctx context.Context, text *io.SectionReader, read files.ImportOptions, o Options) (*importer.Snapshot, error) {
	convert := func(ctx context.Context, read files.ImportOptions) (*importer.Snapshot, error) {
		return importer.Convert(ctx, fromStart(text), read)
	}

	read.KeepsNull = read.Format == files.JSONMap && o.AsMap == MapWithNull
	snapshot, err := convert(ctx, read)
	if err != nil && read.Format == files.JSON {
		if asMap, ok := convertAsMap(ctx, convert, read.Name, o, err); ok {
			return asMap, nil
		}
	}
	return snapshot, err
}

// fromStart returns a new reader for the whole text.
func fromStart(text *io.SectionReader) *io.SectionReader {
	return io.NewSectionReader(text, 0, text.Size())
}

// formatsToTry returns the formats in which to read a text, the most likely first. There is at
// least one. comparedFormat is the format of the settings file that the text is compared with, or
// files.Unknown.
func formatsToTry(text *io.SectionReader, comparedFormat files.Format, o Options) ([]files.Format, error) {
	first, err := firstCharacter(fromStart(text))
	switch {
	case err == io.EOF:
		// The text is blank, perhaps because the program before the pipe has failed. Detection
		// refuses a blank text, whereas the INI reader would accept it.
		return []files.Format{byDetection}, nil
	case err != nil:
		return nil, err
	case o.Format != files.Unknown:
		return []files.Format{o.Format}, nil
	case first == '{' && o.Key == "":
		return []files.Format{files.JSON}, nil
	case first == '{':
		return []files.Format{byDetection}, nil
	case comparedFormat != files.Unknown:
		return []files.Format{comparedFormat, byDetection}, nil
	}

	isComparedWithInput := o.ComparedWith == "-"
	return formatsFromContent(text, isComparedWithInput), nil
}

// formatsFromContent returns the formats to try if no other file suggests one. It makes up for the
// gaps of detection, which takes most TOML with tables for INI, and chooses neither TOML without
// tables nor YAML. YAML is tried only if the other side of the diff is an unnamed input too.
func formatsFromContent(text *io.SectionReader, isComparedWithInput bool) []files.Format {
	detected, err := files.NewImporter(fromStart(text), files.ImportOptions{})
	isINI := err == nil && detected.Format == files.INI
	switch {
	case isINI && detected.MayHaveMisreadTOML():
		return []files.Format{files.TOML}
	case isINI:
		return []files.Format{byDetection, files.TOML}
	case isComparedWithInput:
		return []files.Format{files.TOML, byDetection, files.YAML}
	}
	return []files.Format{byDetection}
}

// firstCharacter returns the character after any white space and byte order mark, or io.EOF.
func firstCharacter(in io.Reader) (rune, error) {
	text := bufio.NewReader(in)
	for {
		r, _, err := text.ReadRune()
		isBlank := unicode.IsSpace(r) || r == '\ufeff'
		if !isBlank {
			return r, err
		}
	}
}

// settingsFormat returns the format in which a settings file is read, or files.Unknown if path is
// anything else. It ignores errors, because they are reported when that file is converted.
func settingsFormat(path string) files.Format {
	if !Is(path) {
		return files.Unknown
	}
	in, err := os.Open(path)
	if err != nil {
		return files.Unknown
	}
	defer in.Close()

	records, err := files.NewImporter(in, files.ImportOptions{Name: path})
	settings := []files.Format{files.JSON, files.YAML, files.TOML, files.INI, files.Env, files.Properties}
	if err != nil || !slices.Contains(settings, records.Format) {
		return files.Unknown
	}
	return records.Format
}
