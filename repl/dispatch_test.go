package repl

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/repl/screentest"
	"kvsh/scripts/testenv"
)

// After a pause, Escape still belongs to the next key, unless that key must not be lost.
func TestLateEscape(t *testing.T) {
	for _, c := range []struct {
		before, after string
		escapeIsAlt   bool
		want          []rune
	}{
		{"\x1b", "b", true, []rune{keyAlt + 'b'}},
		{"\x1b", "b", false, []rune{keyEscape, 'b'}},
		{"\x1b", "[D", true, []rune{keyLeft}},
		{"\x1bO", "D", true, []rune{keyLeft}},
		{"\x1b[", "D", false, []rune{keyLeft}},
		{"\x1b[1;", "5D", true, []rune{keyWordLeft}},
		{"\x1b", "\r", true, []rune{'\r'}},
		{"\x1b[", "\r", true, []rune{'\r'}},
		{"\x1b", "\x03", true, []rune{'\x03'}},
		{"\x1b\x03", "", true, []rune{keyEscape, '\x03'}},
		{"\x1b", pasteBegin + "b" + pasteEnd, true, []rune{keyPasteBegin, keyByte + 'b', keyPasteEnd}},
	} {
		var d decoder
		keys := d.feed(nil, []byte(c.before))
		if !d.hold(c.escapeIsAlt) {
			keys = d.flush(keys)
		}
		if keys = d.feed(keys, []byte(c.after)); !slices.Equal(keys, c.want) {
			t.Errorf("keys of %q, a pause and %q = %U, want %U", c.before, c.after, keys, c.want)
		}
	}
}

func completingFruit(string) func(context.Context) Completion {
	return func(context.Context) Completion {
		return Completion{Candidates: []Candidate{{Text: "apple"}, {Text: "apricot"}}}
	}
}

// An Escape that is already waiting for the next key closes a menu that opens after it.
func TestEscapeClosesLateMenu(t *testing.T) {
	mayAnswer := make(chan struct{})
	d := sit(t, 40, 10, EditorOptions{Complete: func(text string) func(context.Context) Completion {
		return func(ctx context.Context) Completion {
			<-mayAnswer
			return completingFruit(text)(ctx)
		}
	}})
	d.Type("a\t" + escape)
	d.WaitLine("> a|")
	close(mayAnswer)
	d.WaitOutput("2 matches")
	d.WaitScreen("> ap")
}

// A suggestion is accepted only if it continues the line, also if nothing was drawn in between.
func TestStaleSuggestion(t *testing.T) {
	for keys, want := range map[string]string{
		"du RIGHT": "set mode production", "du M-f": "set mode production", "x RIGHT": "set mode prox",
		"f C-e": "set mode prof", "C-u RIGHT": "", "DEL RIGHT": "set mode production",
	} {
		ty := newTypist(t, 80, 24, true)
		ty.e.history.entries = []string{"set mode profile", "set mode production"}
		ty.do("set mode pro")
		ty.do(bytesOf(keys))
		if got := ty.e.buffer.text; got != want {
			t.Errorf("the line after %s = %q, want %q", keys, got, want)
		}
	}
}

func TestEscapeAtSuggestion(t *testing.T) {
	testenv.Widen(t, &dismissTimeout)
	for _, c := range []struct{ before, after, want string }{
		{"del job:1", "2", "del job:12"},
		{"del job:1", "-a", "del job:1-a"},
		{"del job:1", "bx", "del job:x1"},
		{"del j", "f", "del job"},
		{"del x", "2y", "del xyy"}, // Without a suggestion, the digit is a count.
	} {
		d := sit(t, 40, 10, EditorOptions{Colors: true})
		d.Finish("del job:10\r")
		d.want("del job:10")
		d.Type(c.before + escape)
		in, suggests := d.editor.(*lineEditor).input, strings.HasPrefix("del job:10", c.before)
		for start := time.Now(); !in.isHolding.Load() || in.isSuggesting.Load() != suggests; runtime.Gosched() {
			if time.Since(start) > screentest.Patience {
				t.Fatalf("after %q, Escape does not wait for the next key", c.before)
			}
		}
		d.Finish(c.after + "\r")
		d.want(c.want)
	}
}

func TestEscapeDismissesSuggestion(t *testing.T) {
	old := dismissTimeout
	t.Cleanup(func() { dismissTimeout = old })
	dismissTimeout = 2 * escapeTimeout
	d := sit(t, 40, 10, EditorOptions{Colors: true})
	d.Finish("get abc\r")
	d.want("get abc")
	d.Type("get a")
	d.WaitLine("> get a|bc")
	d.Type(escape)
	d.WaitLine("> get a|")
	d.Type(bytesOf("RIGHT b")) // The arrow accepts nothing, and more text brings suggestions back.
	d.WaitLine("> get ab|c")
	d.Type(bytesOf("DEL"))
	d.WaitLine("> get a|bc")
}

// typistWith returns a typist whose editor has read an inputrc.
func typistWith(t *testing.T, inputrc string) *typist {
	t.Helper()
	ty := newTypist(t, 80, 24, false)
	getenv := withInputrc(t, inputrc)
	ty.e.Getenv, ty.e.Vi, ty.e.keymap = getenv, func() bool { return InputrcSelectsVi(getenv) }, nil
	ty.e.Complete = completingFruit
	ty.start()
	ty.decoder.noAlt, ty.decoder.ownSequences = ty.e.vi.enabled, ty.e.keymap.sequences
	return ty
}

// The cases in which Readline is no reference, or differs on purpose.
func TestInputrcBindings(t *testing.T) {
	testenv.Widen(t, &chordTimeout)
	const prefixFirst = "set menu-complete-display-prefix on\n"
	const jk, vi = `"jk": vi-movement-mode`, "set editing-mode vi\n"
	for _, c := range []struct{ inputrc, keys, want string }{
		{"", "C-p C-p C-p C-s li C-e", "list|"},
		{"Meta-Rubout: unix-word-rubout", "a:b M-DEL", "|"},
		{jk, "dijkstra", "dijkstra|"},
		{vi + jk, "dijkstra", "dtra|"},
		{vi + jk, pasteBegin + "dijkstra" + pasteEnd, "dijkstra|"},
		{`"qwe": beginning-of-line`, "abqwe", "|ab"},
		{`"qwe": beginning-of-line`, "abqwqwe", "|abqw"},
		{vi + jk, "C-r jk C-g a", "a|"},
		{vi + "set keymap vi-command\nC-b: yank-pop", "abc ESC 0 x C-y yy C-b", "a|bc"},
		{vi + "set keymap vi-command\nk: history-search-backward", "li ESC k", "|list"},
		{`"\C-b": "text"`, "ab C-b", "a|b"},
		{`"\C-b": no-such-command`, "ab C-b", "a|b"},
		{`"\C-c": backward-char`, "ab C-c c", "c|"},
		{`"\C-w": backward-kill-word`, "a:b C-w", "|"},
		{"set bind-tty-special-chars off\n" + `"\C-w": backward-kill-word`, "a:b C-w", "a:|"},
		{`"\e[A": beginning-of-line`, "a M-RET b UP", "a|\nb"},
		{`"\eOH": backward-char`, "ab ESC [1~", "a|b"},
		{`"\eOD": backward-word`, "ab LEFT", "a|b"},
		{`"\eOD": backward-word`, "ab ESC OD", "|ab"},
		{`"\eOC": forward-word`, "ab C-a RIGHT", "a|b"},
		{`"\M-é": backward-char`, "é", "é|"},
		{`"\e[200~": backward-char`, pasteBegin + "a" + pasteEnd, "a|"},
		{"set keymap vi-insert\n" + `"\e[1;5D": kill-line`, "a SPC b ESC [1;5D", "a |b"},
		{`"\C-f": reverse-search-history`, "C-f t C-f C-e", "set a 'x|\ny'"},
		{"TAB: menu-complete", "a TAB TAB", "apricot|"},
		{prefixFirst + "TAB: menu-complete", "a TAB ricot", "apricot|"},
		{prefixFirst + "TAB: menu-complete", "ap TAB ricot", "apricot|"},
		{prefixFirst + "TAB: menu-complete", "a TAB TAB", "apple|"},
		{prefixFirst + `"\e[Z": menu-complete-backward`, "a ESC [Z", "ap|"},
		{`"\e[6~": end-of-history`, "a TAB ESC [6~", "apple|"},
		{`"\e[5~": beginning-of-history`, "a TAB ESC [5~", "apple|"},
		{`"\e[Z": menu-complete-backward`, "a ESC [Z", "apricot|"},
		{"TAB: menu-complete\nset skip-completed-text on", "apple C-b C-b C-b TAB", "apple|"},
		{"TAB: menu-complete", "apple C-b C-b C-b TAB", "apple|ple"},
		{"\"\n\"\\\n:\n\"\": yank\nC-: yank\n\"\\C-\": yank\n\"\\x\":\n\"\\e[\": yank", "ab", "ab|"},
	} {
		ty := typistWith(t, c.inputrc)
		ty.do(bytesOf(c.keys))
		b := &ty.e.buffer
		if got := b.text[:b.cursor] + "|" + b.text[b.cursor:]; got != c.want {
			t.Errorf("with the inputrc %q, %q gives %q, want %q", c.inputrc, c.keys, got, c.want)
		}
	}
}

func TestChordEndsAfterPause(t *testing.T) {
	ty := typistWith(t, "set editing-mode vi\n\"jk\": vi-movement-mode")
	ty.do("j")
	ty.e.chord.lastKey = time.Now().Add(-2 * chordTimeout)
	ty.do("k")
	if got := ty.e.buffer.text; got != "jk" {
		t.Errorf("j, a pause and k give %q, want jk", got)
	}
}

func TestBellStyle(t *testing.T) {
	for style, want := range map[string]bool{"audible": true, "none": false, "visible": false} {
		ty := typistWith(t, "set bell-style "+style)
		ty.do(bytesOf("DEL"))
		if got := strings.Contains(ty.out.String(), bell); got != want {
			t.Errorf("the bell rings with bell-style %s: %v, want %v", style, got, want)
		}
	}
}

// What follows a key that ends the line is left to the command, whichever key the user has chosen.
func TestBoundKeyPausesReading(t *testing.T) {
	ty := typistWith(t, `"\C-t": accept-line`)
	if !ty.e.input.pausesAfter('\x14') {
		t.Error("the input goes on reading after a key that is bound to accept-line")
	}
	d := sit(t, 40, 10, EditorOptions{Getenv: ty.e.Getenv})
	d.Finish(bytesOf("one C-t"))
	d.want("one")
}

func TestQuotedInsert(t *testing.T) {
	for keys, want := range map[string]string{
		"C-v ESC": "\x1b", "C-v M-b": "\x1bb", "C-v C-@": "\x00", "C-v RET": "\r", "M-2 C-v TAB": "\t\t", "C-v UP": "",
	} {
		ty := newTypist(t, 80, 24, false)
		ty.do(bytesOf(keys))
		if got := ty.e.buffer.text; got != want {
			t.Errorf("%s inserts %q, want %q", keys, got, want)
		}
	}
	ty := newTypist(t, 80, 24, false)
	ty.e.Hidden = true
	ty.do(bytesOf("C-v C-a secret"))
	if got := ty.e.buffer.text; got != "secret" {
		t.Errorf("a hidden answer after Ctrl-V = %q, want secret", got)
	}
}

func TestOperateAndGetNext(t *testing.T) {
	d := sit(t, 40, 10, EditorOptions{})
	for _, step := range [][2]string{{"one RET", "one"}, {"two RET", "two"}, {"UP UP C-o", "one"}, {"RET", "two"}} {
		d.Finish(bytesOf(step[0]))
		d.want(step[1])
	}
}

// A line that Alt-# has put aside can be recalled, but may hold a secret, and so is not saved.
func TestCommentedLineIsNotSaved(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history")
	d := sit(t, 40, 10, EditorOptions{HistoryFile: file})
	for _, step := range [][2]string{{"hunter2 M-RET b M-#", "#hunter2\n#b"}, {"UP C-w C-w get RET", "get"}} {
		d.Finish(bytesOf(step[0]))
		d.want(step[1])
	}
	if saved, err := os.ReadFile(file); err != nil || string(saved) != "get\n" {
		t.Errorf("the history file has %q, %v, want only get", saved, err)
	}
}
