// Package codec has what the readers and writers of all file formats share. It knows no format.
//
// A reader is a function of a Job. It parses the window of Job.In, passes each record to Job.Out,
// and tells Job.Report what it has assumed. A writer is an Encoder.
package codec
