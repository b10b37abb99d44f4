package store

import (
	"errors"
	"strings"

	"kvsh/engine"
)

// A restore sends its keys in batches of this size. etcd accepts requests of 1.5 MiB, and gets each
// write twice: as the newest version, and in the log.
const (
	batchKeys  = 1000
	batchBytes = 512 << 10
)

// sendInParts sends a batch. If the server finds it too large, sendInParts halves it as often as
// necessary, and sends the parts in order. It calls tooLarge with an item that is too large by
// itself, and stops at the first error.
func sendInParts[T any](batch []T, send func([]T) error, tooLarge func(T) error) error {
	if len(batch) == 0 {
		return nil
	}
	err := send(batch)
	if !errors.Is(err, engine.ErrTooLarge) {
		return err
	}
	if len(batch) == 1 {
		return tooLarge(batch[0])
	}

	half := len(batch) / 2
	if err := sendInParts(batch[:half], send, tooLarge); err != nil {
		return err
	}
	return sendInParts(batch[half:], send, tooLarge)
}

// keyTooLarge returns the error for an entry that the server does not accept even by itself.
func keyTooLarge(e engine.Entry) error {
	_, key, _ := strings.Cut(e.Key, "\x00")
	return engine.Errorf(engine.ErrTooLarge, "key %q is too large for the server (%d bytes)", key, e.Size)
}
