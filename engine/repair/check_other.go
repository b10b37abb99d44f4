//go:build !linux

package repair

// isWriterKnown says whether manifest.CurrentWriter can name the process that holds the write lock.
// That works only on Linux, so here checkLogEnd must infer from the files whether a write is in
// progress.
const isWriterKnown = false
