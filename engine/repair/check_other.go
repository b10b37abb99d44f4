//go:build !linux

package repair

// isWriterKnown says whether manifest.CurrentWriter works on this system.
const isWriterKnown = false
