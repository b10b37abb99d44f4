package repl

import (
	"strings"

	"github.com/chzyer/readline"
)

// viState is the state of the vi keymap. Each line begins in insert mode, where the usual keys work.
type viState struct {
	on          bool
	commandMode bool
	pending     []rune   // keys of a command that is not complete yet
	change      viChange // in progress while text is inserted

	// These are kept from one line to the next.
	lastChange viCommand // for .
	lastInsert string    // the text that was typed as part of lastChange
	lastFind   viCommand // for ; and ,
	lastQuery  string    // for n and N
}

// startLine prepares for a new line.
func (v *viState) startLine(on bool) {
	v.on, v.commandMode, v.pending, v.change = on, false, nil, viChange{}
}

// cursorShape returns the code for the cursor that shows the mode.
func (v *viState) cursorShape() string {
	switch {
	case !v.on:
		return ""
	case v.commandMode:
		return blockCursor
	}
	return barCursor
}

// readsViCommands reports whether characters are vi commands now, rather than text.
func (e *lineEditor) readsViCommands() bool { return e.vi.commandMode && !e.pasting && e.search == nil }

// viKey handles a key in the vi keymap. It returns false if the key has its usual meaning.
func (e *lineEditor) viKey(key rune) bool {
	v := &e.vi
	switch {
	case !v.on:
		return false
	case key == keyEscape:
		e.menu, v.pending = nil, nil
		if !v.commandMode {
			e.leaveInsertMode()
		}
		return true
	case !v.commandMode:
		return false
	}
	if !awaitsArgument(v.pending) {
		key = viLetter(key)
	}
	if !isText(key) || key >= keyByte {
		v.pending = nil
		return key == readline.CharTab
	}
	v.pending = append(v.pending, key)
	c, complete := parseVi(v.pending)
	if !complete {
		return true
	}
	v.pending = nil
	if !e.runVi(c) {
		e.ring()
	}
	return true
}

// viLetter returns the command that a special key stands for in command mode. Other keys stand for themselves.
func viLetter(key rune) rune {
	switch key {
	case keyLeft, readline.CharBackspace, readline.CharCtrlH:
		return 'h'
	case keyRight:
		return 'l'
	case keyUp:
		return 'k'
	case keyDown:
		return 'j'
	case keyHome:
		return '0'
	case keyEnd:
		return '$'
	case keyDelete:
		return 'x'
	}
	return key
}

// keepCursorOnText moves the cursor from the end of a line onto its last character, where command mode keeps it.
func (e *lineEditor) keepCursorOnText() {
	b := &e.buffer
	if e.readsViCommands() && b.cursor == b.lineEnd(b.cursor) && b.cursor > b.lineStart(b.cursor) {
		b.cursor = b.prev(b.cursor)
	}
}

// runVi runs a command. It returns false if the command is unknown or cannot be applied.
func (e *lineEditor) runVi(c viCommand) bool {
	b, v := &e.buffer, &e.vi
	if c.operator != 0 || strings.ContainsRune(insertKeys+"rpP~", c.key) {
		return e.startChange(c)
	}
	switch c.key {
	case '.':
		return e.repeatChange(c.count)
	case 'u':
		return repeat(c.times(), b.undo)
	case 'U':
		return repeat(maxUndo, b.undo)
	case 'k', '-':
		return repeat(c.times(), func() bool { return b.vertical(false) || e.atLineStart(e.olderWith("")) })
	case 'j', '+':
		return repeat(c.times(), func() bool { return b.vertical(true) || e.atLineStart(e.newer()) })
	case '/', '?':
		e.startSearch()
		e.search.vi = true
		return true
	case 'n', 'N':
		return e.searchAgain(c.key == 'n')
	case 'v':
		e.editOutside()
		return true
	}
	line := splitClusters(b.state)
	to, _, ok := v.motion(&line, c)
	if ok {
		b.move(line.offset(to))
	}
	return ok
}

// repeat calls step up to n times, until it fails. It reports whether the first call succeeded.
func repeat(n int, step func() bool) bool {
	for i := range n {
		if !step() {
			return i > 0
		}
	}
	return true
}

// atLineStart moves the cursor to the start of a command from the history, if one was found.
func (e *lineEditor) atLineStart(found bool) bool {
	if found {
		e.buffer.move(0)
	}
	return found
}

// viSearchKey handles the keys that end a search begun with /. As in vi, Enter shows the match and does not run it.
func (e *lineEditor) viSearchKey(key rune) bool {
	s := e.search
	switch key {
	case readline.CharEnter, readline.CharCtrlJ:
		if s.query != "" {
			e.vi.lastQuery = s.query
		}
		if s.query != "" && !s.failed {
			e.endSearch()
			return e.atLineStart(true)
		}
		e.cancelSearch()
		if s.failed || !e.searchAgain(true) {
			e.ring()
		}
	case keyEscape:
		e.cancelSearch()
	default:
		return false
	}
	return true
}

// searchAgain shows the next older or newer command that contains the last query.
func (e *lineEditor) searchAgain(older bool) bool {
	s := search{query: e.vi.lastQuery}
	matches := func(entry string) bool { return s.query != "" && entry != e.buffer.text && s.matches(entry) >= 0 }
	e.continueWalk("")
	at := e.history.findNext(e.walk.at, matches)
	if older {
		at = e.history.find(e.walk.at, matches)
	}
	if at < 0 || at == len(e.history.entries) {
		return false
	}
	e.visit(at, e.history.entries[at])
	return e.atLineStart(true)
}
