package local

import (
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// For an encryption, release 2.0.0 erased all earlier values of the key, and its note says so. A
// replica that gets this note after an upgrade must erase all of them too.
func TestReplicaFollowsEncryptionNoteOf2_0(t *testing.T) {
	w := newForgetWorld(t)
	w.set("", "token")
	w.set("", "other")
	plain := w.set("", "token")
	replica := w.replicaIn("replica")
	w.sendAndCheck(w.source, replica)

	var plainStamp engine.Stamp
	w.with(w.source, func(db *DB) error {
		return db.View(t.Context(), func(tx engine.Tx) error {
			e, err := tx.Get(plain.key)
			plainStamp = e.Stamp
			return err
		})
	})
	encrypted := w.set("", "token")
	w.forget(engine.Span{Key: "token", Last: engine.Newest, Keep: encrypted.rev})

	// These two fields are all that told such a note from one of forget --keep-current.
	dir := vfs.At(vfs.OS, w.source)
	notes, err := readNotes(dir)
	w.must(err)
	rule := &notes[0].rules[0]
	rule.isEncrypted, rule.plainStamp = true, plainStamp
	w.must(writeNotes(dir, notes))

	w.sendAndCheck(w.source, replica)
}
