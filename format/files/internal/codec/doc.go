// Package codec holds the types that the readers and writers of all file formats share. It knows no
// particular format.
//
// A reader is a function that takes a Job. It parses the buffered input in Job.In (a Source),
// passes each record to Job.Out (a Sink), and notes in Job.Report what it has assumed or left out.
// It rejects bad input with an InputError, whose Suggestions say how the file could still be
// imported.
//
// A writer is an Encoder.
package codec
