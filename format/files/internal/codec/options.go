package codec

import "cmp"

// Options is the declaration of files.ImportOptions, which documents the fields.
type Options struct {
	Name   string
	Format Format // readers ignore it: the table of formats has already chosen them

	Key, Value string
	Number     bool

	Separator, Quotes, Header, Encoding string
	Ragged                              bool

	SkipUnsupported, SkipStreams bool

	IsFeed, IsMerged, MayNumber, Secret bool

	KeepsNull bool
	IsLive    bool

	FallbackFamily string
}

// SelectsFields reports whether the options choose the key or value, instead of relying on the field names of an
// export.
func (o *Options) SelectsFields() bool { return o.Key != "" || o.Value != "" || o.Number }

// MakesObjects reports whether the value of a record is an object of its fields.
func (o *Options) MakesObjects() bool { return o.SelectsFields() && o.Value == "" }

// KeyName returns the name of the key field.
func (o *Options) KeyName() string { return cmp.Or(o.Key, "key") }

// A Format is an index into the table of formats in package files. It is declared here because it
// is a field of Options.
type Format uint8

// DescribeFormat looks a format up in that table. Package files sets it when it is initialized, as
// the formats of package image register themselves.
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
