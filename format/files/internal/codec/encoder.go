package codec

import "time"

// ExportOptions control the metadata and layout of an exported file.
type ExportOptions struct {
	Database  string    // where the records come from: a path or an id; may be empty
	Rev       uint64    // the revision they were read at
	Time      time.Time // when they were read; zero to omit
	Families  bool      // records name their column family
	EnvPrefix string    // prefix that Env strips from variable names
	Terminal  bool      // the file is for a terminal: control bytes are shown as escapes
}

// An Encoder writes the records of one format.
type Encoder interface {
	Write(r *Record) error
	End() error
}
