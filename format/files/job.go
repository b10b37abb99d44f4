package files

import (
	"cmp"
	"io"
)

// A job is one pass over an input. It is all that the reader of a format is given.
type job struct {
	in     source  // the bytes
	opt    options // what the user has asked for; readers do not change it
	out    sink    // where the records go
	report report  // what the user is told about them
}

// newJob returns a job that reads r.
func newJob(r io.Reader, o options) *job {
	j := &job{in: newSource(r, o.Name), opt: o, report: newReport()}
	j.out.in = &j.in
	return j
}

// options are the part of files.ImportOptions that readers see. The fields are documented there.
type options struct {
	Name, Key, Value                    string
	Separator, Quotes, Header, Encoding string
	Number, Ragged                      bool
	SkipUnsupported, SkipStreams        bool
	IsFeed, IsMerged, MayNumber, Secret bool
}

// selectsFields reports whether the options choose the key or value, instead of relying on the field names of an
// export.
func (o *options) selectsFields() bool { return o.Key != "" || o.Value != "" || o.Number }

// makesObjects reports whether the value of a record is an object of its fields.
func (o *options) makesObjects() bool { return o.selectsFields() && o.Value == "" }

// keyName returns the name of the key field.
func (o *options) keyName() string { return cmp.Or(o.Key, "key") }
