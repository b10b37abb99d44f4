package table

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"

	"kvsh/engine/progress"
)

// An ordinary read verifies only the parts of a table that it uses. There are three ways to check a
// whole table:
//
//	Verify           checks checksums and contents, and calls a function with each fault
//	VerifyAll        does the same, and returns the first faults as one error
//	VerifyChecksums  checks the stored bytes, without decompressing them
//
// None of them reads past the footer. VerifyParity checks the rest of the file.

// Verify reads every byte of the table, even if it was verified before. It calls report with each
// fault and the Part (block or page) that has it, or with a nil Part if the fault is elsewhere.
// After a damaged block or page it continues with the next one. It also checks what reading does
// not check: the order of the versions, the bounds of the blocks, and the properties. If the
// context ends, it stops and reports the error of the context.
func (t *Table) Verify(ctx context.Context, report func(error, *Part)) {
	// The table is mapped into memory, so a read error of the disk is a memory fault. That can
	// happen even in a part that was just verified. Deferred calls run in reverse order: CatchFault
	// sets memoryFault, and then the function below reports it.
	var memoryFault error
	defer func() {
		if memoryFault != nil {
			report(memoryFault, nil)
		}
	}()
	defer CatchFault(&memoryFault, debug.SetPanicOnFault(true))

	if err := t.verify(ctx, report); err != nil {
		report(err, nil)
	}
}

// verify reports the faults in the parts and the properties. It returns any error that ends the
// verification early.
func (t *Table) verify(ctx context.Context, report func(error, *Part)) error {
	if err := t.rereadEnds(); err != nil {
		return err
	}

	verifier := newTableVerifier(t, report)
	visit, _ := ctx.Value(visitorKey{}).(func(*Version))
	var done fileProgress
	parts := t.readParts()
	parts.reusesValues = true
	err := parts.each(ctx, func(p *Part) error {
		done.advanceTo(ctx, p.offset)
		verifier.startPart(p)
		for verifier.next() {
			if visit != nil && !verifier.hasFault {
				visit(verifier.loadVersion())
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	if err := t.verifySections(ctx); err != nil {
		return err
	}
	done.advanceTo(ctx, t.Info.Size)
	verifier.checkProperties()
	return nil
}

// rereadEnds checks the header, the footer, the properties and the top index again, which takes
// microseconds. It uses a temporary Table, so t does not change.
func (t *Table) rereadEnds() error {
	return (&Table{Name: t.Name, as: t.as, Data: t.Data, reader: t.reader}).readEnds()
}

// WithVisitor returns a context under which Verify calls visit with the versions of a table in
// order, up to the first fault. This spares a caller that needs the versions a second pass. A
// version is valid only during the call.
func WithVisitor(ctx context.Context, visit func(*Version)) context.Context {
	return context.WithValue(ctx, visitorKey{}, visit)
}

type visitorKey struct{}

// maxFaults is how many faults of one file an error lists.
const maxFaults = 10

// VerifyAll is like Verify but returns the first faults as one error.
func (t *Table) VerifyAll(ctx context.Context) error {
	var faults []error
	ctx = progress.Begin(ctx, progress.Progress{Doing: "verify", Total: t.Info.Size, Bytes: true})
	t.Verify(ctx, func(err error, _ *Part) {
		if len(faults) < maxFaults {
			faults = append(faults, err)
		}
	})
	if err := ctx.Err(); err != nil {
		return err
	}
	return errors.Join(faults...)
}

// VerifyChecksums is a cheaper VerifyAll for a caller that goes on to read the whole table with
// Prefetch, which does the other checks. It finds any byte that has changed since the table was
// written, but decompresses nothing unless there is such a byte.
func (t *Table) VerifyChecksums(ctx context.Context) error {
	err := t.compareChecksums(ctx)
	if err == nil || ctx.Err() != nil {
		return err
	}
	// Prefer the error of VerifyAll, which also lists the later faults.
	return cmp.Or(t.VerifyAll(ctx), err)
}

// compareChecksums verifies the index and the checksums of all stored bytes, and returns the first
// fault.
func (t *Table) compareChecksums(ctx context.Context) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	if err := t.rereadEnds(); err != nil {
		return err
	}

	t.adviseScan()
	ctx = progress.Begin(ctx, progress.Progress{Doing: "verify", Total: t.Info.Size, Bytes: true})
	var page indexPage
	var done fileProgress
	for pageNo := range t.top.n {
		if err := t.checkPage(pageNo, &page); err != nil {
			return err
		}
		for blockNo := range page.n {
			e := page.block(blockNo)
			if err := cmp.Or(ctx.Err(), t.checkStoredRun(&e.keys), t.checkStoredRun(&e.values)); err != nil {
				return err
			}
		}
		done.advanceTo(ctx, page.off)
	}

	if err := t.verifySections(ctx); err != nil {
		return err
	}
	done.advanceTo(ctx, t.Info.Size)
	return nil
}

func (t *Table) checkStoredRun(e *runEntry) error {
	return t.checkRun(e, t.bytesAt(e.off, int64(e.size)))
}

// A fileProgress reports how far a pass over a file has come.
type fileProgress struct{ offset int64 }

func (p *fileProgress) advanceTo(ctx context.Context, offset int64) {
	progress.Add(ctx, offset-p.offset)
	p.offset = offset
}
