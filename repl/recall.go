package repl

import (
	"strings"

	"github.com/chzyer/readline"

	"kvsh/repl/words"
)

// A walk goes through the history with the arrow keys.
type walk struct {
	on     bool
	at     int    // place of the entry that is shown
	shown  string // its text: once that is changed, the walk is over
	draft  string // what was typed before it began
	prefix string // only entries that begin with it are shown
}

// older shows the next older entry that begins like the line.
func (e *lineEditor) older() bool { return e.olderWith(e.buffer.text) }

// continueWalk begins a walk over the entries with a prefix, unless the line is unchanged since an earlier walk.
func (e *lineEditor) continueWalk(prefix string) {
	if !e.walk.on || e.walk.shown != e.buffer.text {
		e.walk = walk{at: len(e.history.entries), draft: e.buffer.text, shown: e.buffer.text, prefix: prefix}
	}
}

// olderWith shows the next older entry of the walk that continueWalk chooses.
func (e *lineEditor) olderWith(prefix string) bool {
	e.continueWalk(prefix)
	at := e.history.find(e.walk.at, e.fits)
	if at < 0 {
		return false
	}
	e.visit(at, e.history.entries[at])
	return true
}

// newer shows the next newer entry, or after the newest one the text that was typed.
func (e *lineEditor) newer() bool {
	w := &e.walk
	if !w.on || w.shown != e.buffer.text {
		return false
	}
	at := e.history.findNext(w.at, e.fits)
	if at == len(e.history.entries) {
		e.visit(at, w.draft)
		w.on = false
		return true
	}
	e.visit(at, e.history.entries[at])
	return true
}

// fits reports whether the walk shows an entry.
func (e *lineEditor) fits(entry string) bool {
	return entry != e.buffer.text && strings.HasPrefix(entry, e.walk.prefix)
}

func (e *lineEditor) visit(at int, text string) {
	e.walk.on, e.walk.at, e.walk.shown = true, at, text
	e.buffer.set(text)
}

// A search finds a text in the commands of the history, the newest first.
type search struct {
	query  string
	at     int // place of the entry shown; the number of entries: none was found yet
	failed bool
	from   state // the line as it was before
	vi     bool  // begun with / in vi's command mode
}

func (e *lineEditor) startSearch() bool {
	if e.asking {
		return false
	}
	e.search = &search{at: len(e.history.entries), from: e.buffer.state}
	return true
}

// matches returns the offset of the query in an entry, or -1. A query without capital letters ignores case.
func (s *search) matches(entry string) int {
	if lower := strings.ToLower(s.query); lower == s.query {
		if folded := strings.ToLower(entry); len(folded) == len(entry) {
			entry = folded
		}
	}
	return strings.Index(entry, s.query)
}

// seek shows the newest entry before an index that contains the query.
func (e *lineEditor) seek(before int) bool {
	s := e.search
	at := -1
	if s.query != "" {
		at = e.history.find(before, func(entry string) bool {
			return s.matches(entry) >= 0 && (before == len(e.history.entries) || entry != e.buffer.text)
		})
	}
	s.failed = at < 0 && s.query != ""
	if at >= 0 {
		e.find(at)
	}
	return at >= 0
}

// find shows the entry with an index, and moves the cursor to the query in it.
func (e *lineEditor) find(at int) {
	e.search.at = at
	entry := e.history.entries[at]
	e.buffer.set(entry)
	e.buffer.move(max(e.search.matches(entry), 0))
}

// searchKey handles a key during a search. If it returns false, it has ended the search, and the key has its usual
// meaning.
func (e *lineEditor) searchKey(key rune) bool {
	s := e.search
	if s.vi && e.viSearchKey(key) {
		return true
	}
	switch key {
	case readline.CharEnter, readline.CharCtrlJ:
		e.endSearch()
		return false
	case readline.CharBckSearch:
		s.failed = !e.seek(s.at)
	case readline.CharFwdSearch:
		at := e.history.findNext(s.at, func(entry string) bool { return s.matches(entry) >= 0 })
		if s.failed = at == len(e.history.entries); !s.failed {
			e.find(at)
		}
	case readline.CharBackspace, readline.CharCtrlH:
		if s.query != "" {
			whole := buffer{state: state{text: s.query}}
			s.query = s.query[:whole.prev(len(s.query))]
			e.seek(len(e.history.entries))
		}
	case keyEscape, readline.CharTab:
		e.endSearch()
	case readline.CharBell:
		e.cancelSearch()
	case readline.CharCtrlL:
		return false
	default:
		e.endSearch()
		return false
	}
	return true
}

// cancelSearch ends the search and restores the line.
func (e *lineEditor) cancelSearch() {
	e.buffer.set(e.search.from.text)
	e.buffer.move(e.search.from.cursor)
	e.search = nil
}

// endSearch ends the search and keeps the entry as the line. The arrow keys go on from that entry.
func (e *lineEditor) endSearch() {
	if s := e.search; s.at < len(e.history.entries) {
		e.walk = walk{on: true, at: s.at, shown: e.buffer.text}
	}
	e.search = nil
}

// showSearch adds the search to the view.
func (e *lineEditor) showSearch(v *view) {
	s := e.search
	v.prompt = "(search) " + s.query + ": "
	if s.failed {
		v.prompt = "(not found) " + s.query + ": "
	}
	v.more = "… "
	if s.failed || s.query == "" || v.styles == nil {
		return
	}
	if at := s.matches(v.text); at >= 0 {
		v.styles.paint(at, at+len(s.query), matched)
	}
}

// A lastWord is the word that Alt-. has inserted.
type lastWord struct {
	at   int   // place of the entry in the history that it is from
	from int   // offset where it stands
	line state // the line then: if it has changed, Alt-. begins again
	on   bool
}

// insertLastWord inserts the last word of the newest command. The next call replaces it by the last word of the command
// before.
func (e *lineEditor) insertLastWord() bool {
	b := &e.buffer
	last := e.lastWord
	if !last.on || last.line != b.state {
		last = lastWord{at: len(e.history.entries), from: b.cursor}
	}
	shown := b.text[last.from:b.cursor]
	at := e.history.find(last.at, func(entry string) bool {
		word := lastWordOf(entry)
		return word != "" && (word != shown || !last.on)
	})
	if at < 0 {
		return false
	}
	b.replace(last.from, b.cursor, lastWordOf(e.history.entries[at]))
	e.lastWord = lastWord{at: at, from: last.from, line: b.state, on: true}
	return true
}

// lastWordOf returns the last word of a source as it was typed.
func lastWordOf(source string) string {
	commands, err := words.Split(nil, source, words.ShellGrammar)
	if err != nil || len(commands) == 0 {
		return ""
	}
	last := commands[len(commands)-1].Words
	w := last[len(last)-1]
	return source[w.Start:w.End]
}
