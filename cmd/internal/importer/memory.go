package importer

import (
	"runtime/debug"
)

// importMemory is the limit for the garbage collector during an import, in bytes. An import may take 256 MiB, and
// sorting takes 160 of them.
const importMemory = 224 << 20

// LimitMemory makes the garbage collector run before the process takes more memory than an import may, unless the
// environment sets a lower limit. end restores the old limit.
func LimitMemory() (end func()) {
	old := debug.SetMemoryLimit(-1)
	if old <= importMemory {
		return func() {}
	}
	debug.SetMemoryLimit(importMemory)
	return func() { debug.SetMemoryLimit(old) }
}
