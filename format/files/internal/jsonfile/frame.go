package jsonfile

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"strconv"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// A JSONL export frames its records with a header and a trailer (see writer.go):
//
//	{"kvsh":"export","version":1,…}
//	{"key":"a","value":"1",…}
//	{"kvsh":"end","count":1,"checksum":"…"}
//
// This file verifies the frame while the records are read, so that a truncated or edited export is
// refused. Error messages call the trailer the end record.

// An exportFrame tracks the reader's progress through one export.
type exportFrame struct {
	state frameState

	// The trailer must agree with these totals of the records.
	count    int64
	checksum checksum
}

// A frameState is the position of the reader in an export. Files from other programs stay in the
// state noHeader.
type frameState uint8

const (
	noHeader frameState = iota
	afterHeader
	afterTrailer
)

func (f *exportFrame) hasHeader() bool { return f.state != noHeader }

// A header or trailer begins with the member "kvsh", whose JSON value is one of these markers.
const (
	headerMarker  = `"` + jsonlHeader + `"`
	trailerMarker = `"` + jsonlEnd + `"`
)

// frameMarker returns the JSON value of the current object's first member if it is named "kvsh",
// and otherwise "".
func (m *jsonReader) frameMarker() string {
	if len(m.members) == 0 || m.members[0].name != "kvsh" {
		return ""
	}
	return string(m.members[0].value)
}

// handleHeader begins an export, whose header is the current object.
func (m *jsonReader) handleHeader() error {
	// A complete export may be followed by another.
	if m.export.state == afterTrailer {
		m.export = exportFrame{}
	}
	if m.export.hasHeader() || m.export.count > 0 {
		return m.In.ErrorAt(0, "a header after the first line: are these two exports?")
	}

	version := m.member("version")
	if string(version) != strconv.Itoa(jsonlVersion) {
		reason := fmt.Sprintf("the file has format version %s, but this kvsh reads version %d", version, jsonlVersion)
		return m.In.ErrorAt(0, reason)
	}

	m.export.state = afterHeader
	m.Report.Assume("an export of kvsh with a checksum")
	m.Report.IsOwnExport = true
	m.Report.MayBeEmpty = false
	return nil
}

// addToFrame counts the current object, a record whose text is line. Inside an export, it also adds
// the record to the checksum.
func (m *jsonReader) addToFrame(line []byte) error {
	if m.export.state == afterTrailer {
		return m.In.ErrorAt(0, "an object after the end record")
	}
	m.export.count++
	if m.export.state == noHeader {
		return nil
	}

	line = bytes.TrimRight(line, "\r")
	exported, err := m.asExported(line)
	if err != nil {
		return err
	}
	m.export.checksum.add(line, exported)
	return nil
}

// handleTrailer checks an export against the current object, its trailer, whose text is line.
func (m *jsonReader) handleTrailer(line []byte) error {
	if m.export.state != afterHeader {
		return m.In.ErrorAt(0, "an end record without a header: the start of the file is missing")
	}

	countMatches := string(m.member("count")) == strconv.FormatInt(m.export.count, 10)
	checksumMatches := m.export.checksum.matches(string(m.member("checksum")))

	// The trailer must end in a line feed. Ensure may move the window (the buffered input) into
	// which the members point, so they must not be used after it.
	if err := m.In.Ensure(len(line) + 1); err != nil {
		return err
	}
	if len(m.In.Window()) == len(line) {
		return m.In.ErrorAt(len(line), "cut off: no line feed after the end record")
	}
	if !countMatches || !checksumMatches {
		return m.In.ErrorAt(0, "checksum mismatch: the records were modified after the export; "+
			"remove the first and last lines to import them anyway")
	}

	m.export.state = afterTrailer
	m.Report.MayBeEmpty = true
	return nil
}

// A checksum is the CRC-32 of the record lines of an export. It is computed for two spellings of
// the lines, and either may match the trailer. The canonical spelling alone would not do, because
// which characters export escapes depends on the release, and on the Unicode tables of Go.
type checksum struct {
	asRead     uint32 // of the lines as they are; matches an untouched export of any build
	asExported uint32 // of the lines as this build would write them; see jsonReader.asExported
}

func (c *checksum) add(asRead, asExported []byte) {
	addLine := func(sum uint32, line []byte) uint32 {
		return crc32.Update(crc32.Update(sum, crc32.IEEETable, line), crc32.IEEETable, codec.LineFeed)
	}
	c.asRead, c.asExported = addLine(c.asRead, asRead), addLine(c.asExported, asExported)
}

// matches reports whether quoted, the JSON string in the trailer, equals either sum.
func (c *checksum) matches(quoted string) bool {
	return quoted == fmt.Sprintf(`"%08x"`, c.asRead) || quoted == fmt.Sprintf(`"%08x"`, c.asExported)
}

// asExported returns the current object, whose text is line, in the form that export writes, so
// that the checksum normally still matches after a program such as jq has changed the escapes or
// white space.
func (m *jsonReader) asExported(line []byte) ([]byte, error) {
	if isPlainExportLine(line) {
		return line, nil
	}

	text := []byte{'{'}
	for _, member := range m.members {
		text = codec.AppendName(text, member.name)
		if member.value[0] != '"' {
			text = append(text, member.value...)
			continue
		}
		value, err := m.unquote(member.value)
		if err != nil {
			return nil, err
		}
		text = format.AppendJSON(text, value)
	}
	return append(text, '}'), nil
}

// isPlainExportLine reports whether line begins as export writes it, and has neither escapes nor
// characters outside ASCII, which another program could have respelled.
func isPlainExportLine(line []byte) bool {
	startsWithKey := bytes.HasPrefix(line, []byte(`{"key":"`)) || bytes.HasPrefix(line, []byte(`{"key_b64":"`))
	if !startsWithKey {
		return false
	}
	for _, c := range line {
		if c == '\\' || c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
