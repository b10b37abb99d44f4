// Package notice defines what kvsh tells the user besides results: notes, warnings, and the hints of errors. A notice is
// a value, so any package can return one. Session.Tell prints it.
package notice

import "strings"

// A Level says when a notice is printed.
//
// LevelAlert is for the health of a database or a backup, and for input that was stored in spite of
// a flaw. A mistake in the line is no reason for an alert: it fails the command (see Doubt). An
// alert ignores -q, so a correct cron job that triggers one sends mail on every run.
type Level uint8

const (
	LevelNote  Level = iota // unless -q is set
	LevelTip                // like a note, but only if the results go to a terminal
	LevelAlert              // always, so that it reaches the mail of a cron job
)

// An Audience describes who reads the notices.
type Audience struct {
	Quiet      bool // -q is set
	Terminal   bool // stdout is a terminal
	Redirected bool // the results of this line go to a file or a program
}

// Reaches reports whether a notice of this level is printed.
func (l Level) Reaches(a Audience) bool {
	switch {
	case l == LevelAlert:
		return true
	case a.Quiet:
		return false
	case l == LevelTip:
		return a.Terminal && !a.Redirected
	}
	return true
}

// A Notice is a message with the commands that it suggests.
type Notice struct {
	Level    Level
	Kind     Kind   // may be empty
	Text     string // one line without a final colon; control characters are escaped when it is printed
	Commands []Command
	Styled   bool // Text is printed as it is: it is escaped already, has its own colors if any, and may have several lines

	// IsDoubt marks the notice as a doubt: evidence that the line does not do what the user meant.
	// A doubt is not printed as a notice. It fails the command, with its text as the error, and
	// with a notice of KindHint that directly follows it as the hint. Only if it is too late for
	// that, as in a worker that has begun its jobs, is the doubt printed as an alert.
	//
	// A doubt may take its evidence from the database, such as a field with a similar name. But a
	// correct job must not raise one on any night, and a doubt must not cost a job its new input.
	IsDoubt bool

	// UndoLabel is set in a notice about a write that the user may want to revert. If the write can
	// be undone, Session.TellOfWrite appends the label to the text, followed by the undo command.
	UndoLabel string
}

// Doubt returns a notice that fails the command; see Notice.IsDoubt.
func Doubt(text string) Notice { return Notice{Level: LevelAlert, Text: text, IsDoubt: true} }

// TakeBack is the usual UndoLabel.
const TakeBack = "to take that back"

// WithUndo returns the notice with an UndoLabel.
func (n Notice) WithUndo(label string) Notice {
	n.UndoLabel = label
	return n
}

// Note returns a notice of LevelNote.
func Note(text string, commands ...Command) Notice {
	return Notice{Text: text, Commands: commands}
}

// Tip returns a notice of LevelTip.
func Tip(text string, commands ...Command) Notice {
	return Notice{Level: LevelTip, Text: text, Commands: commands}
}

// Alert returns a notice of LevelAlert.
func Alert(text string, commands ...Command) Notice {
	return Notice{Level: LevelAlert, Text: text, Commands: commands}
}

// AlertIf returns an alert if there is evidence of a flaw in the data, and otherwise a note.
func AlertIf(hasEvidence bool, text string, commands ...Command) Notice {
	if hasEvidence {
		return Alert(text, commands...)
	}
	return Note(text, commands...)
}

// A Kind is the label with which the text of a notice begins. It decides the color.
type Kind string

const (
	KindWarning Kind = "warning:"
	KindHint    Kind = "hint:" // follows an error or a warning
)

// As returns the notice with a kind and its label.
func (n Notice) As(kind Kind) Notice {
	n.Kind, n.Text = kind, string(kind)+" "+n.Text
	return n
}

// Unlabeled returns the text without the label of its kind.
func (n Notice) Unlabeled() string {
	if n.Kind == "" {
		return n.Text
	}
	return strings.TrimPrefix(n.Text, string(n.Kind)+" ")
}

// Warning returns an alert of KindWarning.
func Warning(text string, commands ...Command) Notice {
	return Alert(text, commands...).As(KindWarning)
}

// Hint returns the advice that follows an error. next, if it is given, is a command for the current database.
func Hint(text string, next ...string) Notice {
	if len(next) == 0 {
		return Note(text)
	}
	return Note(text, Run(next...))
}

// IsZero reports whether there is nothing to print.
func (n Notice) IsZero() bool { return n.Text == "" && len(n.Commands) == 0 }

// Indent begins the line of a suggested command. Such a line is never wrapped, so that it can be copied.
const Indent = "      "

// Format returns the lines of a notice, without a final newline. escape makes a text safe for a
// terminal. spell returns a command as the user would type it, or "" to leave it out. For example:
//
//	Text:
//	      first command
//	Label of the second command:
//	      second command
func (n Notice) Format(escape func(string) string, spell func(Command) string) string {
	var b strings.Builder
	if n.Styled {
		b.WriteString(n.Text)
	} else {
		b.WriteString(escape(n.Text))
	}

	// The text and each label end in a colon only if a command follows them.
	colon := ":"
	for _, c := range n.Commands {
		if c.Label != "" {
			b.WriteString("\n" + escape(c.Label))
			colon = ":"
		}
		if line := spell(c); line != "" {
			b.WriteString(colon + "\n" + Indent + line)
			colon = ""
		}
	}
	return b.String()
}
