package repl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"kvsh/format/words"
)

// An Outcome says how a command has ended, which decides how the history treats it. A command that
// is not saved to the history file still stays in memory, where the user can recall it.
type Outcome uint8

const (
	Succeeded   Outcome = iota
	Interrupted         // stopped by Ctrl-C
	Failed              // saved in the history, but not suggested
	Rejected            // not understood, so perhaps a pasted password; neither saved nor suggested
	Quit                // ends the loop
	Withheld            // understood, but has a password; neither saved nor suggested
)

// A Shell is the loop of the interactive shell. It reads a source, splits it into commands and runs
// them, and then adds the source to the history unless it is private. A source is the text that is
// entered at once: a line, several lines joined by an open quote, or a pasted block.
//
// The Shell knows no command, and leaves the work to its callbacks. They are required unless their
// comment allows nil.
type Shell struct {
	Editor Editor

	// Prompt returns the prompt for the next line.
	Prompt func() string

	// Do runs one command of source, and reports any error to the user. If the outcome is not
	// Succeeded, the remaining commands of source are skipped.
	Do func(source string, c words.Command) Outcome

	// Skipped reports the commands that were not run after a failure. rest is never empty.
	Skipped func(source string, rest []words.Command)

	// Syntax reports a syntax error in source to the user.
	Syntax func(source string, err *words.SyntaxError)

	// Accept sees all commands of a text before the first one runs. If it returns false, it has reported why, and none of them
	// runs. It may be nil.
	Accept func(source string, commands []words.Command) bool

	// Private reports whether a text must stay out of the history. It may be nil.
	Private func(source string) bool

	// Leave is called after Ctrl-D and at the end of the input. The loop ends if Leave is nil or
	// returns true.
	Leave func() bool
}

// Run reads lines and runs their commands. It returns nil when Do or the input ends the loop, and the cause of the
// context when that is done. If a quote is open, the command continues on the next line, which has its own prompt.
// Ctrl-C cancels all lines of the command.
func (s *Shell) Run(ctx context.Context) error {
	for {
		source, err := s.readSource(ctx)
		switch {
		case errors.Is(err, ErrInterrupt):
		case errors.Is(err, io.EOF):
			if s.Leave == nil || s.Leave() {
				return nil
			}
		case err != nil:
			return fmt.Errorf("read line: %w", err)
		default:
			isPrivate := s.isPrivate(source)
			outcome := s.runSource(source)
			if !isPrivate {
				s.Editor.Remember(source, outcome)
			}
			if outcome == Quit {
				return nil
			}
		}
	}
}

// readSource reads one line, and further lines while a quote is open.
func (s *Shell) readSource(ctx context.Context) (string, error) {
	source := ""
	for {
		prompt := s.Prompt()
		if source != "" {
			prompt = continuationPrompt(prompt)
		}
		line, err := s.Editor.ReadLine(ctx, prompt)
		if errors.Is(err, io.EOF) && source != "" {
			// Ctrl-D inside a quote ends the command, not the shell.
			return strings.TrimSuffix(source, "\n"), nil
		}
		if err != nil {
			return "", err
		}
		source += line
		if !hasOpenQuote(source) {
			return source, nil
		}
		source += "\n"
	}
}

// isPrivate reports whether source must stay out of the history. A leading space asks for that.
func (s *Shell) isPrivate(source string) bool {
	return source == "" || source[0] == ' ' || (s.Private != nil && s.Private(source))
}

// runSource runs the commands in source until one fails. It runs none if the syntax is wrong.
func (s *Shell) runSource(source string) Outcome {
	commands, err := words.Split(nil, source, words.ShellGrammar)
	syntax, ok := errors.AsType[*words.SyntaxError](err)
	if !ok {
		// Also refuse sh syntax, such as && or $HOME, which would be taken for data.
		syntax = words.FindShSyntax(source, commands)
	}
	if syntax != nil {
		s.Syntax(source, syntax)
		return Rejected
	}

	if s.Accept != nil && !s.Accept(source, commands) {
		return Rejected
	}

	for i, c := range commands {
		outcome := s.Do(source, c)
		if outcome == Succeeded {
			continue
		}
		rest := commands[i+1:]
		if len(rest) > 0 && outcome != Quit {
			s.Skipped(source, rest)
		}
		return outcome
	}
	return Succeeded
}

// Mark points at a byte offset in source, for an error message. It returns the line that contains
// the offset, with control characters made visible, and a second line that has a caret under that
// place.
func Mark(source string, offset int) (line, mark string) {
	start := strings.LastIndexByte(source[:offset], '\n') + 1
	line, _, _ = strings.Cut(source[start:], "\n")
	// A canvas this wide never wraps, so its column is the width of the text.
	c := canvas{width: 1 << 30}
	c.write(source[start:offset], Plain)
	column := c.column
	c = canvas{width: 1 << 30}
	c.write(line, Plain)
	return c.text.String(), strings.Repeat(" ", column) + "^"
}
