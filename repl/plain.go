package repl

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/signal"
	"strings"
)

// NewPlainEditor returns an Editor for a terminal that cannot move its cursor. It prints the
// prompt, reads a line of any length, and sends no escape sequences. It keeps no history. If one of
// the signals arrives during ReadLine and the process does not ignore it, that call returns
// ErrInterrupt.
func NewPlainEditor(in io.Reader, out io.Writer, signals ...os.Signal) Editor {
	return &plainEditor{in: bufio.NewReader(in), out: out, signals: signals, lines: make(chan plainLine, 1)}
}

type plainEditor struct {
	in      *bufio.Reader
	out     io.Writer
	signals []os.Signal
	lines   chan plainLine // receives the result of the background read
	reading bool           // a background read has started, and its result has not been taken yet
}

type plainLine struct {
	text string
	err  error
}

// ReadLine reads in a goroutine, because a blocked read cannot be cancelled. After Ctrl-C, that
// read stays pending, and the next call takes over its result. The result does not include the
// cancelled text, which the terminal has discarded.
func (e *plainEditor) ReadLine(ctx context.Context, prompt string) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", context.Cause(ctx)
	}

	interrupts := make(chan os.Signal, 1)
	for _, s := range e.signals {
		if !signal.Ignored(s) {
			signal.Notify(interrupts, s)
			defer signal.Stop(interrupts)
		}
	}

	if _, err := io.WriteString(e.out, prompt); err != nil {
		return "", err
	}
	if !e.reading {
		e.reading = true
		go func() {
			text, err := e.in.ReadString('\n')
			e.lines <- plainLine{text, err}
		}()
	}

	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case <-interrupts:
		_, err := io.WriteString(e.out, "\n") // the terminal has shown ^C
		if err == nil {
			err = ErrInterrupt
		}
		return "", err
	case line := <-e.lines:
		e.reading = false
		switch {
		case line.err != io.EOF:
		case line.text != "":
			line.err = nil // the last line has no newline
		default:
			// After Ctrl-D, end the prompt's row, so that the next output starts on a new one.
			_, _ = io.WriteString(e.out, "\n")
		}
		return strings.TrimSuffix(strings.TrimSuffix(line.text, "\n"), "\r"), line.err
	}
}

func (e *plainEditor) Ask(ctx context.Context, question string) (string, error) {
	return e.ReadLine(ctx, question)
}

func (e *plainEditor) Remember(string, Outcome) {}

func (e *plainEditor) Close() error { return nil }
