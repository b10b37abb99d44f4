package terminal

import (
	"bufio"
	"bytes"
	"io"
	"slices"
)

// HeldOutput is a sequence of results and notes that have not been printed yet.
type HeldOutput []heldPart

type heldPart struct {
	text   []byte
	isNote bool
}

// WithoutResults returns only the notes, which include errors. It reuses the memory of held.
func (held HeldOutput) WithoutResults() HeldOutput {
	return slices.DeleteFunc(held, func(part heldPart) bool { return !part.isNote })
}

// An OutputHold collects everything that is written to a Terminal's Data and Notes, in order. It is
// for commands whose output must not be seen until their writes have been committed. The caller
// gets the output with Take, calls End, and then either prints it with PrintHeld or drops it.
type OutputHold struct {
	terminal *Terminal
	data     *bufio.Writer // data and notes are the terminal's own writers, which End restores
	notes    io.Writer
	held     HeldOutput
}

// HoldOutput keeps results and notes from the user until End is called.
func (t *Terminal) HoldOutput() *OutputHold {
	h := &OutputHold{terminal: t, data: t.Data, notes: t.Notes}
	t.Data, t.Notes = bufio.NewWriter(holdWriter{h, false}), holdWriter{h, true}
	return h
}

// Take returns the output that has been collected since the last call. Call it before End.
func (h *OutputHold) Take() HeldOutput {
	_ = h.terminal.Data.Flush() // a holdWriter cannot fail
	held := h.held
	h.held = nil
	return held
}

// End sends further output to the user again.
func (h *OutputHold) End() { h.terminal.Data, h.terminal.Notes = h.data, h.notes }

// A holdWriter stands in for Notes, or for the writer behind Data, while output is held.
type holdWriter struct {
	*OutputHold
	isNote bool
}

func (w holdWriter) Write(b []byte) (int, error) {
	if w.isNote {
		// Collect the buffered results first, so that the note stays after them.
		_ = w.terminal.Data.Flush()
	}
	w.held = append(w.held, heldPart{bytes.Clone(b), w.isNote})
	return len(b), nil
}

// PrintHeld prints output that was held. It returns an error if the results cannot be written.
func (t *Terminal) PrintHeld(held HeldOutput) error {
	for _, part := range held {
		if part.isNote {
			_, _ = t.Notes.Write(part.text) // A failure to print a note is ignored, as everywhere.
		} else if _, err := t.Data.Write(part.text); err != nil {
			return err
		}
	}
	return nil
}
