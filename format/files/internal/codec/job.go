package codec

import (
	"cmp"
	"io"
)

// A Job is one pass over an input. It is all that the reader of a format is given.
type Job struct {
	In     Source  // the bytes
	Opt    Options // what the user has asked for; readers do not change it
	Out    Sink    // where the records go
	Report Report  // what the user is told about them
}

// NewJob returns a job that reads r.
func NewJob(r io.Reader, o Options) *Job {
	j := &Job{In: NewSource(r, o.Name), Opt: o}
	j.Report = Report{Skipped: map[string]int64{}, DroppedFields: map[string]int64{}}
	j.Out.in = &j.In
	return j
}

// Options are the part of files.ImportOptions that readers see. The fields are documented there.
type Options struct {
	Name, Key, Value                    string
	Separator, Quotes, Header, Encoding string
	Number, Ragged                      bool
	SkipUnsupported, SkipStreams        bool
	IsFeed, IsMerged, MayNumber, Secret bool
}

// SelectsFields reports whether the options choose the key or value, instead of relying on the field names of an
// export.
func (o *Options) SelectsFields() bool { return o.Key != "" || o.Value != "" || o.Number }

// MakesObjects reports whether the value of a record is an object of its fields.
func (o *Options) MakesObjects() bool { return o.SelectsFields() && o.Value == "" }

// KeyName returns the name of the key field.
func (o *Options) KeyName() string { return cmp.Or(o.Key, "key") }
