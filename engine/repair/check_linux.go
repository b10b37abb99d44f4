package repair

// isWriterKnown says whether manifest.CurrentWriter can name the process that holds the write lock.
// On Linux it can, so a check can tell a write in progress from an interrupted one.
const isWriterKnown = true
