package server

import (
	"errors"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// Each command that adds to a number marks its write for sync, and the mark expires with the key.
func TestIncrementsAreMarked(t *testing.T) {
	for commands, isMarked := range map[string]bool{
		"INCR k":                            true,
		"DECRBY k 2":                        true,
		"INCRBYFLOAT k 0.5":                 true,
		"INCR k; EXPIRE k 60; GETEX k EX 9": true,
		"INCRBY k 0":                        false,
		"SET k 1":                           false,
	} {
		store := local.Memory(local.Options{})
		c := connect(t, start(t, &Server{Store: store}))
		c.say("SELECT", "2")
		for command := range strings.SplitSeq(commands+"; EXPIRE k 3600", ";") {
			c.say(strings.Fields(command)...)
		}

		err := store.View(t.Context(), func(tx engine.Tx) error {
			mark, err := tx.In(history.IncrementFamily).Get(history.IncrementKey("db2", "k"))
			if !isMarked && errors.Is(err, engine.ErrNotFound) {
				return nil
			}
			counter, counterErr := tx.In("db2").Get("k")
			if !isMarked || !mark.Expires.Equal(counter.Expires) {
				t.Errorf("%s: the mark is %+v, and the key is %+v", commands, mark, counter)
			}
			return errors.Join(err, counterErr)
		})
		if err != nil {
			t.Errorf("%s: %v", commands, err)
		}
	}
}
