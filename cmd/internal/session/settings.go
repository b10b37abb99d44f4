package session

import (
	"strconv"
	"strings"
	"time"

	"kvsh/format"

	"github.com/spf13/cobra"
)

// Settings is what the shared flags of all commands say, and what .set has chosen. The settings of a session hold for
// all its lines; flags of a line hold for that line.
type Settings struct {
	DB          string // path as given; empty: the default one
	Mode        format.Mode
	Parse       bool // values that are JSON are embedded in JSON
	Newline     bool // a value ends in a newline, also in a file
	Quiet       bool // no remarks
	Yes         bool // do not ask
	ReadOnly    bool // no writes
	NoColor     bool
	Timer       bool          // say how long a command took
	DryRun      bool          // do all but the commit
	ShowRev     bool          // print the revision of a write
	Message     string        // of a commit
	Wait        time.Duration // for the lock
	Timeout     time.Duration // for a command; 0: none
	Family      string        // column family; empty: the default one
	KeepGoing   bool          // a script goes on after an error
	Atomic      bool          // a script is one transaction
	Scripts     []Script      // -c and -f in the order given
	ShowVersion bool
	Pager       string        // the program for long output; empty: that of the environment
	Prompt      string        // of the shell; %d is the database with its state
	Keymap      string        // of the shell: emacs or vi; empty: not chosen yet
	TabTime     time.Duration // how long Tab may search for keys; 0: the usual time
}

// A Script is one -c, -f or stdin.
type Script struct {
	Name string
	Text string
	File bool // Name is a file, - for stdin; else Text is the script
}

// defaultWait is how long a write waits for the lock: enough for hundreds of cron jobs that start in the same second.
const defaultWait = 30 * time.Second

// EngineWait returns Wait for the options of the engine. There 0 is the default, and a negative time means not to wait.
func (set *Settings) EngineWait() time.Duration {
	if set.Wait == 0 {
		return -1
	}
	return set.Wait
}

// Bind declares the flags that every command takes.
func (set *Settings) Bind(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVarP(&set.DB, "db", "d", set.DB, "use the database at `PATH`, a redis:// or etcd:// URL, or mem: for one in memory (default: $KVSH_DB, then ~/.local/share/kvsh/default.kv)")
	f.FuncP("mode", "m", "use output mode `M`: "+modeList, FlagParser(&set.Mode, parseMode))
	f.BoolFunc("json", "print one JSON object per line (-m jsonl)", setIfTrue(&set.Mode, format.JSONL))
	f.BoolVar(&set.Parse, "parse", set.Parse, "treat values as JSON rather than as strings")
	f.BoolFuncP("null", "0", "end each item with a NUL, for xargs -0 (-m nul)", setIfTrue(&set.Mode, format.NUL))
	f.BoolVar(&set.Newline, "newline", set.Newline, "end a single value with a newline, even in a pipe or file")
	f.BoolVarP(&set.Quiet, "quiet", "q", set.Quiet, "suppress notices, but not errors; a false condition exits with 1 silently")
	f.BoolVarP(&set.Yes, "yes", "y", set.Yes, "skip confirmation prompts")
	f.BoolVar(&set.DryRun, "dry-run", set.DryRun, "show what would change, without writing")
	f.BoolFunc("readonly", "refuse all writes", setIfTrue(&set.ReadOnly, true)) // no line of a script and no later word turns it off
	f.StringVar(&set.Family, "cf", set.Family, "use the column family `NAME`")
	f.Func("wait", "wait up to `D`, such as 5m, for a lock (default 30s)", FlagParser(&set.Wait, ParseDuration))
	f.Func("timeout", "give up after duration `D`, with exit status 124", FlagParser(&set.Timeout, ParseDuration))
	f.BoolVar(&set.NoColor, "no-color", set.NoColor, "disable color")
	f.BoolVar(&set.Timer, "timer", set.Timer, "report how long the command took")
	f.BoolP("help", "h", false, "show help") // what cobra looks for
}

// setIfTrue returns the function of a flag without a value. With =false the flag does nothing.
func setIfTrue[T any](target *T, value T) func(text string) error {
	return func(text string) error {
		on, err := strconv.ParseBool(text)
		if on {
			*target = value
		}
		return err
	}
}

// BindTopLevel declares the flags that are given before or without a command.
func (set *Settings) BindTopLevel(root *cobra.Command) {
	f := root.Flags()
	f.FuncP("command", "c", "run `CMD` as a script; repeatable", FlagParser(&set.Scripts, func(text string) ([]Script, error) {
		return append(set.Scripts, Script{Name: "-c", Text: text}), nil
	}))
	f.FuncP("file", "f", "run the script in `FILE` (- for stdin); repeatable", FlagParser(&set.Scripts, func(name string) ([]Script, error) {
		return append(set.Scripts, Script{Name: name, File: true}), nil
	}))
	f.BoolVarP(&set.KeepGoing, "keep-going", "k", false, "continue a script after an error")
	f.BoolVar(&set.Atomic, "atomic", false, "run the whole script as one transaction")
	set.BindMessage(root)
	f.BoolVar(&set.ShowVersion, "version", false, "print the version")
}

// BindCommit declares the flags that writing commands have.
func (set *Settings) BindCommit(c *cobra.Command) {
	c.Flags().BoolVar(&set.ShowRev, "rev", set.ShowRev, "print the committed revision")
	set.BindMessage(c)
}

func (set *Settings) BindMessage(c *cobra.Command) {
	c.Flags().StringVarP(&set.Message, "message", "M", set.Message, "record the message `MSG` with the transaction")
}

// modeList has the output modes for help. It is a variable because every line of a script declares its flags again.
var modeList = strings.Join(format.ModeNames(), " ")

func parseMode(text string) (format.Mode, error) {
	m, err := format.ParseMode(text)
	if err != nil {
		err = Usagef("unknown mode %s", Quoted(text)).WithHint("modes are " + modeList + "; to record a message, use -M")
	}
	return m, err
}
