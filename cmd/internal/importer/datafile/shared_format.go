package datafile

import (
	"bytes"
	"io"
	"slices"

	"kvsh/format/files"
)

// The inputs of a diff may be pipes, which have no names to tell their formats. If each were
// detected by itself, one more line in a settings file could make one side TOML and the other INI,
// and the diff would report differences that come only from the formats. So the formats are chosen
// together: the caller gets the text of each input from Peek, and passes the texts to
// ChooseFormats.

// maxSettingsSize is the size in bytes of the largest input that may be settings. It is the limit
// of the TOML reader.
const maxSettingsSize = 8 << 20

// Peek returns the text of an input, or nil if it is too large for settings. The reader that it
// returns starts again at the beginning of the input.
func Peek(in io.Reader) (text []byte, rewound io.Reader, err error) {
	text, err = io.ReadAll(io.LimitReader(in, maxSettingsSize+1))
	if len(text) > maxSettingsSize {
		return nil, io.MultiReader(bytes.NewReader(text), in), err
	}
	return text, bytes.NewReader(text), err
}

// ChooseFormats returns an Options.Format for each unnamed input of a comparison. texts are the
// results of Peek, and key is Options.Key. files.Unknown leaves the choice to Convert.
func ChooseFormats(texts [][]byte, key string) []files.Format {
	formats := make([]files.Format, len(texts))
	switch {
	case key == "" && len(texts) == 2:
		shared := sharedFormat(texts[0], texts[1])
		formats[0], formats[1] = shared, shared
	case key != "" && comparesTOMLRecords(texts, key):
		for i, text := range texts {
			if hasTableArray(text) {
				formats[i] = files.TOML
			}
		}
	}
	return formats
}

// sharedFormat returns a common format for two texts that would be read in different formats by
// themselves. It is the format of one text, in which the other text is valid too. The result is
// files.Unknown if there is no such format, or no need for one.
func sharedFormat(a, b []byte) files.Format {
	own := []files.Format{ownFormat(a), ownFormat(b)}
	if own[0] == own[1] || slices.Contains(own, files.Unknown) {
		return files.Unknown
	}
	for _, f := range []files.Format{files.TOML, files.YAML, files.INI, files.Env} { // strictest first
		if slices.Contains(own, f) && readAs(a, f) == f && readAs(b, f) == f {
			return f
		}
	}
	return files.Unknown
}

// ownFormat returns the format in which convertInput reads a text that is compared with another
// input. It returns files.Unknown for an invalid text, and for JSON, which is never ambiguous.
func ownFormat(text []byte) files.Format {
	in := io.NewSectionReader(bytes.NewReader(text), 0, int64(len(text)))
	formats, _ := formatsToTry(in, files.Unknown, Options{ComparedWith: "-"}) // reading from memory cannot fail
	if slices.Contains(formats, files.JSON) {
		return files.Unknown
	}
	for _, f := range formats {
		if own := readAs(text, f); own != files.Unknown {
			return own
		}
	}
	return files.Unknown
}

// readAs reads a text in format f, or else in the detected format if f is files.Unknown. It returns
// the format that it used, or files.Unknown if the text is invalid or has no records.
func readAs(text []byte, f files.Format) (used files.Format) {
	records, err := files.NewImporter(bytes.NewReader(text), files.ImportOptions{Format: f})
	if err != nil {
		return files.Unknown
	}
	for _, err := range records.Records() {
		if err != nil {
			return files.Unknown
		}
		used = records.Format
	}
	return used
}

// comparesTOMLRecords reports whether the texts are to be compared as lists of TOML records. That
// needs a text with [[records]] that have the field key. Detection would take it for INI or .env,
// which ignore the key and keep only the last record. But records cannot be compared with plain
// settings, so the result is false if another text has plain settings.
func comparesTOMLRecords(texts [][]byte, key string) bool {
	hasRecords := func(text []byte) bool { return hasTableArray(text) && startsWithRecord(text, key) }
	return slices.ContainsFunc(texts, hasRecords) && !slices.ContainsFunc(texts, isPlainSettings)
}

// hasTableArray reports whether a line of text begins like the TOML header [[servers]].
func hasTableArray(text []byte) bool {
	for line := range bytes.Lines(text) {
		if bytes.HasPrefix(bytes.TrimLeft(line, "\ufeff \t"), []byte("[[")) {
			return true
		}
	}
	return false
}

// startsWithRecord reports whether text is TOML whose first record has the field key. A later
// record without it is an error to report, and no reason to try another format.
func startsWithRecord(text []byte, key string) bool {
	records, err := files.NewImporter(bytes.NewReader(text), files.ImportOptions{Format: files.TOML, Key: key})
	if err != nil {
		return false
	}
	for _, err := range records.Records() {
		return err == nil
	}
	return false
}

// isPlainSettings reports whether text is detected as INI or .env, and has no [[records]].
func isPlainSettings(text []byte) bool {
	detected, err := files.NewImporter(bytes.NewReader(text), files.ImportOptions{})
	if err != nil || hasTableArray(text) {
		return false
	}
	return detected.Format == files.INI || detected.Format == files.Env
}
