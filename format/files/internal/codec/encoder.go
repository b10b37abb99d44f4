package codec

import "time"

// ExportOptions control the metadata and layout of an exported file.
type ExportOptions struct {
	Database  string    // where the records come from: a path or an id; may be empty
	Rev       uint64    // the revision they were read at
	Time      time.Time // when they were read; zero to omit
	Families  bool      // records name their column family
	EnvPrefix string    // prefix that Env strips from variable names
	Separator byte      // between the fields of CSV and Sheet; zero for a comma
	Terminal  bool      // the file is for a terminal: control bytes are shown as escapes
}

// An Encoder writes a file in one format. The caller passes each record to Write, and then calls
// End.
type Encoder interface {
	// Write adds a record. It must not retain the bytes of r.
	Write(r *Record) error

	// End writes whatever is still held back, and the trailer if the format has one. The caller
	// flushes the underlying writer.
	End() error
}
