package store

import (
	"errors"
	"strings"

	"kvsh/engine"
)

// A restore sends its keys in batches of up to this size, unless a single item is larger. etcd
// accepts requests of 1.5 MiB, and receives each write twice: as the newest version, and in the
// log.
const (
	batchKeys  = 1000
	batchBytes = 512 << 10
)

// sendInParts sends a batch. If send fails with engine.ErrTooLarge, sendInParts halves the batch as
// often as necessary, and sends the parts in order. For an item that is too large by itself,
// tooLarge supplies the error. sendInParts stops at the first error, and does not take back the
// parts that it has sent.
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
	// e.Key is the name of the column family, NUL, and the user's key.
	_, key, _ := strings.Cut(e.Key, "\x00")
	return engine.Errorf(engine.ErrTooLarge, "key %q is too large for the server (%d bytes)", key, e.Size)
}
