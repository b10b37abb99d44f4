package table

import (
	"io/fs"
	"math"
	"runtime/debug"
	"sync"
	"syscall"
	"unsafe"

	"kvsh/engine/vfs"
)

// Tables are mapped into memory. If the disk cannot read a sector of a table, or if
// somebody has truncated the file, reading that memory is a fault. A fault ends a Go
// program unless the program has asked for a panic instead. Functions that read tables do
// that and return the fault as damage of the table:
//
//	defer CatchFault(&err, debug.SetPanicOnFault(true))
//
// Nearly all faults happen when a part of a table is verified, because afterwards it is
// in memory. But the system may drop a page from memory and fail to read it again. So the
// calls of readers and merges are protected too. This takes about 10 ns per call.

// mapped holds all open tables, so that faultAt can find the table of an address.
var mapped struct {
	mu     sync.Mutex
	tables map[*Table]struct{}
}

// mapFile maps a file as t.Data, and gives the table its first reference. whole says that the file
// will be read from start to end, and not in random order.
func (t *Table) mapFile(f vfs.File, whole bool) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() > math.MaxInt {
		// The file is not damaged, but too large for the address space of a 32-bit system.
		return &fs.PathError{Op: "mmap", Path: t.Name, Err: syscall.ENOMEM}
	}
	data, unmap, err := f.Map(int(info.Size()), whole)
	if err != nil {
		return err
	}

	t.Data = data
	t.adviseScan = sync.OnceFunc(func() {
		if advisor, ok := f.(vfs.ScanAdvisor); ok {
			advisor.AdviseScan(data)
		}
	})
	t.refs.Store(1)
	t.unmap = func() error {
		mapped.mu.Lock()
		delete(mapped.tables, t)
		mapped.mu.Unlock()
		return unmap()
	}

	mapped.mu.Lock()
	defer mapped.mu.Unlock()
	if mapped.tables == nil {
		mapped.tables = make(map[*Table]struct{})
	}
	mapped.tables[t] = struct{}{}
	return nil
}

// CatchFault must be deferred. If the function panics because a table is unreadable, CatchFault
// sets *err to a *engine.CorruptError with the file and the offset. It does not stop any other
// panic. before is the goroutine's previous setting, as returned by debug.SetPanicOnFault, and
// CatchFault restores it.
func CatchFault(err *error, before bool) {
	debug.SetPanicOnFault(before)
	r := recover()
	if r == nil {
		return
	}

	// The runtime error for a memory fault has an Addr method.
	if fault, ok := r.(interface{ Addr() uintptr }); ok {
		if damage := faultAt(fault.Addr()); damage != nil {
			*err = damage
			return
		}
	}
	panic(r)
}

// faultAt returns the error for a fault at an address, or nil if no table is mapped there.
func faultAt(address uintptr) error {
	mapped.mu.Lock()
	defer mapped.mu.Unlock()
	for t := range mapped.tables {
		begin := uintptr(unsafe.Pointer(unsafe.SliceData(t.Data)))
		if address >= begin && address-begin < uintptr(len(t.Data)) {
			return t.Corrupt(int64(address-begin), vfs.ErrUnreadable.Error())
		}
	}
	return nil
}
