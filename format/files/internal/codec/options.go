package codec

import (
	"cmp"
	"unicode/utf8"

	"kvsh/format/charset"
	"kvsh/format/files/internal/notation"
)

// Options control an import. They are declared here so that the readers of the formats can use
// them. Callers know the type as files.ImportOptions, which documents the fields in full.
type Options struct {
	Name   string // the file name; empty for standard input
	Format Format // has already selected the reader, so readers ignore it

	// These name the key and value fields, or ask for the record number as the key.
	Key, Value string
	Number     bool

	// These describe the dialect of a table, and the encoding of a text. "" is the default.
	Separator, Quotes, Header, Encoding string
	Ragged                              bool

	// These convert amounts and dates. Readers use only Notations, which may be nil.
	Decimal, Dates string
	Notations      *notation.Columns

	// These skip Redis values instead of converting or refusing them.
	SkipUnsupported, SkipStreams bool

	// These say what the caller does with the records: replace an earlier import, merge them into
	// stored records, retry with Number if there is no key, or store them as secrets.
	IsFeed, IsMerged, MayNumber, Secret bool

	MergesSheetsOf string

	IsQueried bool // the file is opened as a database, so the user cannot pass Header

	MayBeBlank bool // a table or JSON lines without any text have no records, instead of being an error

	KeepsNull bool
	IsLive    bool

	FallbackFamily string
}

// SelectsFields reports whether the options choose the key or value, instead of relying on the field names of an
// export.
func (o *Options) SelectsFields() bool { return o.Key != "" || o.Value != "" || o.Number }

// MakesObjects reports whether the value of a record is a JSON object built from its fields.
func (o *Options) MakesObjects() bool { return o.SelectsFields() && o.Value == "" }

// RefusesText reports whether text is not UTF-8, and the user has not asked to keep such bytes.
func (o *Options) RefusesText(text []byte) bool {
	return !utf8.Valid(text) && o.Encoding != charset.Bytes
}

// KeyName returns the name of the key field.
func (o *Options) KeyName() string { return cmp.Or(o.Key, "key") }

// A Format is an index into the table of formats in package files. It is declared here because it
// is a field of Options.
type Format uint8

// DescribeFormat returns the name of a format, and whether it can be exported. This package cannot
// import package files, so that package sets the variable in its init function, much as image
// formats register themselves with package image.
var DescribeFormat func(Format) (name string, isWritten bool)

func (f Format) String() string {
	name, _ := DescribeFormat(f)
	return name
}

// IsWritten reports whether the format can be exported.
func (f Format) IsWritten() bool {
	_, isWritten := DescribeFormat(f)
	return isWritten
}
