package notice

// A Command is a command that a notice suggests. It is a list of words, because its quoting and its
// beginning depend on whether the user is at the kvsh prompt or in sh. For a user who has run "kvsh
// a.kv get usr:1" in sh, Session.Spell prints:
//
//	Run("list")         kvsh a.kv list
//	Fix(1, "user:1")    kvsh a.kv get user:1
//	Sh("ls", "a.kv")    ls a.kv
type Command struct {
	Words []string
	Base  Base
	Cut   int // for OnLine: how many words at the end of the line Words replaces

	Value, Better string // for OnLine: the value of a flag, and its replacement

	Label    string // introduces an alternative to the commands before it
	Source   string // a command of sh whose output is piped into this one
	Redirect string // follows the command as it is, as in "| hexdump -C"

	HasNoValues bool // the command is safe to show even though it has the flag --secret
}

// A Base says what comes before the words of a command.
type Base uint8

const (
	OnDatabase Base = iota // kvsh and the current database, unless the user is at the prompt
	OnLine                 // the start of the line that is running
	InSh                   // nothing: the words are a whole command for sh
	AsWritten              // nothing, and the words are quoted already
)

// Run returns a command for the current database.
func Run(words ...string) Command { return Command{Words: words} }

// Fix returns a corrected form of the line that is running: its last cut words are replaced by
// tail.
func Fix(cut int, tail ...string) Command { return Command{Base: OnLine, Cut: cut, Words: tail} }

// Respell returns the line that is running, with the value of a flag replaced by a better one.
func Respell(value, better string) Command {
	return Command{Base: OnLine, Value: value, Better: better}
}

// Sh returns a command for sh.
func Sh(words ...string) Command { return Command{Base: InSh, Words: words} }

// Written returns a command that is printed exactly as line. Use it for more than a list of words,
// such as two commands joined by &&.
func Written(line string) Command { return Command{Base: AsWritten, Words: []string{line}} }

// WithLabel returns c as an alternative that label introduces.
func (c Command) WithLabel(label string) Command {
	c.Label = label
	return c
}

// WithRedirect returns c followed by a pipe or a redirection.
func (c Command) WithRedirect(text string) Command {
	c.Redirect = text
	return c
}
