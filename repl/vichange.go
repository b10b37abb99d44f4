package repl

import (
	"slices"
	"strings"
	"unicode"
)

// insertKeys are the commands that only move the cursor or open a line, and then enter insert mode.
const insertKeys = "iaIAoO"

// maxRepeatedBytes limits the text that a count can insert.
const maxRepeatedBytes = 1 << 20

// A viChange is a command together with the text typed after it. u reverts it in one step.
type viChange struct {
	command viCommand // the zero value for the text typed at the start of a line
	before  state
	undone  []state // the undo stack before the change
	insert  state   // the line when insert mode began
}

// startChange runs a command that changes the text. The change ends at once, or with the insert mode that it starts.
func (e *lineEditor) startChange(c viCommand) bool {
	b, v := &e.buffer, &e.vi
	v.change = viChange{command: c, before: b.state, undone: slices.Clone(b.undone)}
	inserts := c.operator == 'c' || c.operator == 0 && strings.ContainsRune(insertKeys, c.key)
	switch {
	case !e.applyChange(c):
		return false
	case inserts:
		v.commandMode, v.change.insert = false, b.state
	case c.operator != 'y':
		e.endChange("")
	}
	return true
}

// endChange makes the change in progress one step for u, and remembers it for the dot command.
func (e *lineEditor) endChange(inserted string) {
	b, v := &e.buffer, &e.vi
	after := b.state
	b.state, b.undone = v.change.before, v.change.undone
	if after.text != b.text {
		b.save()
	}
	b.state = after
	if v.change.command.key != 0 {
		v.lastChange, v.lastInsert = v.change.command, inserted
	}
}

func (e *lineEditor) leaveInsertMode() {
	b, v := &e.buffer, &e.vi
	start := v.change.insert
	inserted := ""
	if rest, ok := strings.CutPrefix(b.text, start.text[:start.cursor]); ok {
		inserted = strings.TrimSuffix(rest, start.text[start.cursor:])
	}
	c := v.change.command
	if c.operator == 0 && c.count > 1 && c.count*len(inserted) <= maxRepeatedBytes {
		b.insert(strings.Repeat(inserted, c.count-1))
	}
	e.endChange(inserted)
	v.commandMode = true
	b.move(max(b.prev(b.cursor), b.lineStart(b.cursor)))
}

// repeatChange runs the last change again. A count other than 0 replaces its count.
func (e *lineEditor) repeatChange(count int) bool {
	v := &e.vi
	c := v.lastChange
	if count > 0 {
		c.count = count
	}
	if c.key == 0 || !e.startChange(c) {
		return false
	}
	if !v.commandMode {
		e.buffer.insert(v.lastInsert)
		e.leaveInsertMode()
	}
	return true
}

// applyChange changes the text, or moves the cursor to where text is to be inserted.
func (e *lineEditor) applyChange(c viCommand) bool {
	if c.operator != 0 {
		return e.applyOperator(c)
	}
	b := &e.buffer
	start, end := b.lineStart(b.cursor), b.lineEnd(b.cursor)
	afterCursor := min(b.next(b.cursor), end)
	switch c.key {
	case 'a':
		b.move(afterCursor)
	case 'I':
		b.move(start)
	case 'A':
		b.move(end)
	case 'o':
		b.replace(end, end, "\n")
	case 'O':
		b.replace(start, start, "\n")
		b.move(start)
	case 'p', 'P':
		if b.killed == "" || c.count*len(b.killed) > maxRepeatedBytes {
			return false
		}
		if c.key == 'p' {
			b.move(afterCursor)
		}
		b.replace(b.cursor, b.cursor, strings.Repeat(b.killed, c.times()))
		b.move(b.prev(b.cursor))
	case 'r', '~':
		line := splitClusters(b.state)
		n := min(c.times(), line.lineEnd()-line.cursor)
		if n == 0 {
			return false
		}
		to := line.offset(line.cursor + n)
		if c.key == '~' {
			b.replace(b.cursor, to, swapCases(b.text[b.cursor:to]))
			break
		}
		b.replace(b.cursor, to, strings.Repeat(string(c.argument), n))
		b.move(b.prev(b.cursor))
	}
	return true
}

// swapCases swaps upper and lower case, except in a text that is not UTF-8, whose bytes must survive.
func swapCases(text string) string {
	if strings.ToValidUTF8(text, "") != text {
		return text
	}
	return strings.Map(swapCase, text)
}

func swapCase(r rune) rune {
	if unicode.IsUpper(r) {
		return unicode.ToLower(r)
	}
	return unicode.ToUpper(r)
}

// applyOperator deletes, changes or yanks the text that a motion or text object selects.
func (e *lineEditor) applyOperator(c viCommand) bool {
	b := &e.buffer
	line := splitClusters(b.state)
	first, last, ok := e.vi.selection(&line, c)
	if !ok || first == last && c.operator != 'c' {
		return false
	}
	from, to := line.offset(first), line.offset(last)
	if from < to {
		b.killed = b.text[from:to]
	}
	switch {
	case c.operator == 'y' && c.key == 'y':
	case c.operator == 'y':
		b.move(from)
	default:
		b.replace(from, to, "")
	}
	return true
}
