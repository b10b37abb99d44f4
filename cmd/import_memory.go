package cmd

import (
	"runtime/debug"
)

// importMemory is the limit for the garbage collector during an import, in bytes. An import may take 256 MiB, and
// sorting takes 160 of them.
const importMemory = 224 << 20

// limitMemory makes the garbage collector run before the process takes more memory than limit, unless the environment
// sets a lower limit. end restores the old limit.
func limitMemory(limit int64) (end func()) {
	old := debug.SetMemoryLimit(-1)
	if old <= limit {
		return func() {}
	}
	debug.SetMemoryLimit(limit)
	return func() { debug.SetMemoryLimit(old) }
}
