package importexport

import (
	"context"
	"fmt"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/secrets"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/secret"
)

// An importEncrypter encrypts the values of import --secret. Without that flag, it does nothing.
type importEncrypter struct {
	// encrypter is nil without --secret.
	encrypter *secrets.Encrypter

	// keys lists the keys whose values were encrypted, for notePlainText.
	keys []dbconn.QueuedKey
}

func newImportEncrypter(ctx context.Context, s *session.Session, enabled bool) (e *importEncrypter, err error) {
	e = &importEncrypter{}
	if enabled {
		e.encrypter, err = secrets.NewEncrypter(ctx, s)
	}
	return e, err
}

// writes returns the writes with their values encrypted, and stops after the first error. batch is
// the value of --batch, or 0. The encrypter reads the input ahead, but not past the end of a batch,
// whose commit must not wait for more input.
func (e *importEncrypter) writes(ctx context.Context, plain dbconn.Writes, batch int) dbconn.Writes {
	if e.encrypter == nil {
		return plain
	}
	return func(yield func(engine.Write, error) bool) {
		for w, err := range e.encrypter.ReadAhead(ctx, plain, batch) {
			if err == nil && !w.Delete {
				w.Value, err = e.encryptValue(ctx, w)
			}
			if !yield(w, err) || err != nil {
				return
			}
		}
	}
}

// encryptValue returns the encrypted value of a write, and remembers its key.
func (e *importEncrypter) encryptValue(ctx context.Context, w engine.Write) ([]byte, error) {
	e.keys = append(e.keys, dbconn.QueuedKey{Family: w.Family, Key: strings.Clone(w.Key)})
	value, err := e.encrypter.Encrypt(ctx, w.Family, w.Key, w.Value)
	if err != nil {
		return value, fmt.Errorf("key %s: %w", quote.Word(w.Key), err)
	}
	return value, nil
}

// notePlainText tells the user which keys of the import can still be read as plain text: either
// --on-conflict keep has left the old value in place, or an earlier version is in the history.
func (e *importEncrypter) notePlainText(ctx context.Context, s *session.Session, result engine.LoadResult) {
	var plain []string
	encrypted := e.keys
	if len(e.keys) > 0 && result.Kept > 0 {
		// An error is ignored, because the import has succeeded either way.
		_ = s.DB.View(ctx, func(tx engine.Tx) error {
			plain, encrypted = separatePlainKeys(tx, e.keys)
			return nil
		})
	}

	if len(plain) > 0 {
		names := quote.Word(plain[0])
		if len(plain) > 1 {
			names += " and " + format.Plural(int64(len(plain)-1), "other key")
		}
		s.Tell(notice.Alert("--on-conflict keep left " + names + " unencrypted"))
	}
	s.NotePlainVersions(ctx, encrypted)
}

// separatePlainKeys separates the keys whose current value is plain text from all the others.
func separatePlainKeys(tx engine.Tx, keys []dbconn.QueuedKey) (plain []string, others []dbconn.QueuedKey) {
	for _, k := range dbconn.Prefetched(keys, tx) {
		current, err := tx.In(k.Family).Get(k.Key)
		if err == nil && !secret.Is(current.Value) {
			plain = append(plain, k.Key)
		} else {
			others = append(others, k)
		}
	}
	return plain, others
}
