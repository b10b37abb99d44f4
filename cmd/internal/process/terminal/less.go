package terminal

import (
	"errors"
	"os"
	"os/exec"
)

// kvsh passes options to less through the variable LESS, which lessOptions builds from these parts.
// In that variable, a $ ends the argument of the previous option, and -+ resets an option.
const (
	// lessDefaults quits if the output fits (F) or on Ctrl-C (K), shows colors (R), and leaves the
	// output on the screen (X). Its prompt (Ps) names the keys, for users who do not know less. The
	// prompt must contain no capital M or S, because the less of BusyBox takes them for options
	// even there, and S cuts lines.
	lessDefaults = `FRXKPs?e(END):space\: more., q\: back$`

	// lessBasics has F, R and X alone, to precede the user's own options.
	lessBasics = "-FRX "

	// lessStayOpen keeps less open although the output has fewer rows than the screen.
	lessStayOpen = " $ -+F"

	// lessScrollPrompt also names the arrow keys.
	lessScrollPrompt = ` -Ps?e(END):space\: more., arrows\: scroll, q\: back$`

	// lessNoWrap scrolls long lines (S). It resets E, with which less would exit before the last rows
	// could be scrolled.
	lessNoWrap = " $ -S -+E"
)

// lessOptions returns the value of LESS for the program. Every program gets it, because it may be
// less under another name. Later options override earlier ones.
func (p *pager) lessOptions(reason startReason) string {
	options := p.Getenv("LESS")
	hasOwnOptions := options != ""
	if !hasOwnOptions {
		options = lessDefaults
	} else if p.filter.IsDefault {
		options = lessBasics + options
	}

	// If the pager starts for a note or for wide output, the rows may fit on the screen, and F
	// would then make less quit at once.
	if reason != forRows {
		options += lessStayOpen
	}
	if reason == forWidth && !hasOwnOptions {
		options += lessScrollPrompt
	}
	// Even if the first rows fit, later rows may be wider.
	if p.mayScroll {
		options += lessNoWrap
	}
	return options
}

// unbindSaveKey disables the key s if c turns out to run less, version 582 or later. That key saves the output, which may be
// a secret, so a user who overlooks the pager and types "set …" would create a file. Call cleanUp when c has exited.
//
// The binding goes in a system-wide lesskey file, so the user's own file still applies and takes precedence. It must be a regular
// file, because bat and wrapper scripts may run less twice or reuse descriptors. If it cannot be written, less keeps the key.
func unbindSaveKey(c *exec.Cmd, getenv func(string) string) (cleanUp func()) {
	f, err := os.CreateTemp("", "kvsh-lesskey-")
	if err != nil {
		return func() {}
	}
	_, err = f.WriteString("#command\ns noaction\n" + systemLesskey(getenv))
	if errors.Join(err, f.Close()) == nil {
		c.Env = append(c.Env, "LESSKEYIN_SYSTEM="+f.Name())
	}
	return func() { _ = os.Remove(f.Name()) }
}

// systemLesskey returns the text of the system-wide lesskey file that less would otherwise read, or "".
func systemLesskey(getenv func(string) string) string {
	for _, path := range []string{getenv("LESSKEYIN_SYSTEM"), "/etc/syslesskey", "/usr/local/etc/syslesskey"} {
		if text, err := os.ReadFile(path); err == nil {
			return string(text)
		}
	}
	return ""
}
