package erasure

import (
	"context"
	"errors"
	"slices"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/secret"
)

// Most secrets have never been stored as plain text. This file finds the others, more cheaply than
// a Plan would.
//
// It does not search the old copies. If only an old copy has the text, a restore has just removed
// it from the database, and the user may need that copy as it is to go back.

// A plainText is the result of searchPlainText.
type plainText struct {
	withText, withoutText []dbconn.Secret
	exposed               []dbconn.QueuedKey // the keys with a new secret and another plain value
	rev                   engine.Rev         // the search has seen the history up to here
}

// searchPlainText looks for the text of some secrets in the history of their keys, and among their
// sync conflicts. store is nil if the database does not exist yet.
func searchPlainText(ctx context.Context, s *session.Session, store dbconn.Reader, secrets []dbconn.Secret) (found plainText, _ error) {
	if store == nil {
		return plainText{withoutText: secrets}, nil
	}
	losers, rev, err := losingKeys(ctx, store)
	if err != nil && !errors.Is(err, engine.ErrDamaged) {
		return found, err
	}
	found.rev = rev

	// A server can tell for many keys at once whether they have had a plain value.
	var keys []dbconn.QueuedKey
	for _, sec := range secrets {
		keys = append(append(keys, sec.QueuedKey), losers.of(sec.QueuedKey)...)
	}
	keys, err = session.KeysWithVersion(ctx, store, keys, isPlain)
	if err != nil {
		return found, err
	}
	hasPlain := setOf(keys)

	for _, sec := range secrets {
		isStored := false
		for _, k := range append(slices.Clip(losers.of(sec.QueuedKey)), sec.QueuedKey) {
			if !hasPlain[k] {
				continue
			}
			decryptCopy(s, &sec)
			hasText, hasOther, err := compareValues(ctx, store, k, sec.Text)
			if err != nil {
				return found, err
			}
			isStored = isStored || hasText
			if hasOther && sec.IsNew && k == sec.QueuedKey {
				found.exposed = append(found.exposed, k)
			}
		}

		if isStored {
			found.withText = append(found.withText, sec)
		} else {
			found.withoutText = append(found.withoutText, sec)
		}
	}
	return found, nil
}

// decryptCopy sets the Text of a copied secret. One that the user cannot decrypt matches no value,
// because it cannot stand in for the plain text.
func decryptCopy(s *session.Session, sec *dbconn.Secret) {
	if sec.Ciphertext == nil {
		return
	}
	if plain, err := secret.Decrypt(sec.Ciphertext, s.Keys.AtHand()); err == nil {
		sec.Text = secret.SumsOfText(plain)
	}
	sec.Ciphertext = nil
}

// compareValues reports whether a key has had a text as a plain value, and whether it has had
// another one. A damaged value counts as another, because the write may be meant to replace it.
func compareValues(ctx context.Context, store dbconn.Reader, k dbconn.QueuedKey, text secret.TextSums) (hasText, hasOther bool, _ error) {
	err := eachValue(ctx, store, k, func(value []byte) {
		switch {
		case !isPlain(value):
		case text.Has(secret.SumOf(value)):
			hasText = true
		default:
			hasOther = true
		}
	})
	if errors.Is(err, engine.ErrDamaged) {
		return hasText, true, nil
	}
	return hasText, hasOther, err
}

func isPlain(value []byte) bool { return !secret.Is(value) }
