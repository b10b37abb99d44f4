package repl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"kvsh/repl/words"
)

// An Outcome says how a command has ended.
type Outcome uint8

const (
	Succeeded   Outcome = iota
	Interrupted         // by Ctrl-C
	Failed              // the history keeps it, but does not suggest it
	Rejected            // it was not understood, so it may be a pasted password; the history keeps it only in memory
	Quit                // it ends the loop
	Withheld            // it was understood, but has a password; the history neither saves nor suggests it
)

// A Shell is the loop of the interactive shell.
type Shell struct {
	Editor Editor

	// Prompt returns the prompt for the next line.
	Prompt func() string

	// Do runs one command and reports its errors itself. Unless it has succeeded, the commands after it, on its line or in the
	// pasted block, are not run.
	Do func(source string, c words.Command) Outcome

	// Skipped reports the commands that were not run after a failure. rest is never empty.
	Skipped func(source string, rest []words.Command)

	// Syntax reports text that cannot be split.
	Syntax func(source string, err *words.SyntaxError)

	// Accept sees all commands of a text before the first one runs. If it returns false, it has reported why, and none of them
	// runs. It may be nil.
	Accept func(source string, commands []words.Command) bool

	// Private reports whether a text must stay out of the history. It may be nil.
	Private func(source string) bool

	// Leave is called at the end of the input, and after Ctrl-D. The loop ends if it returns true, or is nil.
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
	var syntax *words.SyntaxError
	if !errors.As(err, &syntax) {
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

// Mark returns the line of a source that contains an offset, as a terminal shows it, and a line to print under it with
// a mark at that place.
func Mark(source string, offset int) (line, mark string) {
	start := strings.LastIndexByte(source[:offset], '\n') + 1
	line, _, _ = strings.Cut(source[start:], "\n")
	c := canvas{width: 1 << 30}
	c.write(source[start:offset], Plain)
	column := c.column
	c = canvas{width: 1 << 30}
	c.write(line, Plain)
	return c.text.String(), strings.Repeat(" ", column) + "^"
}
