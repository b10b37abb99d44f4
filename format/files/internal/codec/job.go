package codec

import "io"

// A Job is one pass over an input. It holds everything that the reader of a format needs.
type Job struct {
	In     Source   // the bytes
	Opt    *Options // what the user has asked for; readers do not change it
	Out    Sink     // where the records go
	Report Report   // assumptions, warnings and skipped data, for the user
}

// NewJob returns a job that reads r.
func NewJob(r io.Reader, o *Options) *Job {
	j := new(Job)
	j.Init(r, o)
	return j
}

// Init makes j a job that reads r. The caller must then set j.Out.Yield. j must not be copied
// afterward, because j.Out points to j.In.
func (j *Job) Init(r io.Reader, o *Options) {
	*j = Job{In: NewSource(r, o.Name), Opt: o}
	j.Report = Report{Skipped: map[string]int64{}, DroppedFields: map[string]int64{}}
	j.Out.in = &j.In
}
