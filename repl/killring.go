package repl

import "slices"

// maxKills is the size of the kill ring, as in Readline.
const maxKills = 10

// A killRing holds the texts that were most recently cut ("killed", in Readline's terms), for the
// yank command to paste. Its methods never write to the slice in place, so a copy of a killRing is
// a snapshot.
type killRing struct {
	texts []string // the newest is last
	index int      // the index of the text that yank inserts
}

// current returns the text that yank inserts, or "" if nothing was cut.
func (k *killRing) current() string {
	if len(k.texts) == 0 {
		return ""
	}
	return k.texts[k.index]
}

// push adds a text and makes it current. It drops the oldest text if the ring is full.
func (k *killRing) push(text string) {
	kept := k.texts[max(len(k.texts)-maxKills+1, 0):]
	k.texts, k.index = append(slices.Clip(kept), text), len(kept)
}

// extend adds to both ends of the newest text. The ring must not be empty.
func (k *killRing) extend(before, after string) {
	last := len(k.texts) - 1
	text := before + k.texts[last] + after
	k.texts = k.texts[:last]
	k.push(text)
}

// rotate makes the next older text current, or the newest text after the oldest.
func (k *killRing) rotate() { k.index = (k.index + len(k.texts) - 1) % len(k.texts) }
