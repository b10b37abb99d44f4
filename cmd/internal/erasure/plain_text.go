package erasure

import (
	"context"
	"errors"
	"slices"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/format/secret"
)

// Most secrets have never been stored as plain text. This file finds the others, more cheaply than
// a Plan would, and without failing for an old copy that has nothing to do with them.

// A plainText is the result of searchPlainText.
type plainText struct {
	withText, withoutText []dbconn.Secret
	exposed               []dbconn.QueuedKey // the keys with a new secret and another plain value
	rev                   engine.Rev         // the search has seen the history up to here
}

// searchPlainText looks for the text of some secrets in the history of their keys, among their sync
// conflicts, and in the old copies. store is nil if the database does not exist yet.
func searchPlainText(ctx context.Context, s *session.Session, store dbconn.Reader, secrets []dbconn.Secret) (found plainText, err error) {
	if store == nil {
		return plainText{withoutText: secrets}, nil
	}
	search := newTextSearch(s, secrets)
	found.rev, err = search.run(ctx, store, search.hasOther)
	if err != nil {
		return found, err
	}
	if !dbpath.IsURL(s.Path()) {
		search.runInOldCopies(ctx)
	}

	for i, sec := range search.secrets {
		if search.hasText[i] {
			found.withText = append(found.withText, sec)
		} else {
			found.withoutText = append(found.withoutText, sec)
		}
		if search.hasOther[i] && sec.IsNew {
			found.exposed = append(found.exposed, sec.QueuedKey)
		}
	}
	return found, nil
}

// A textSearch compares secrets with plain values. Its slices run in parallel.
type textSearch struct {
	s        *session.Session
	secrets  []dbconn.Secret
	hasText  []bool
	hasOther []bool // in the key's own history in the database

	keys  []dbconn.QueuedKey         // without repeats
	byKey map[dbconn.QueuedKey][]int // the indexes of the secrets
}

func newTextSearch(s *session.Session, secrets []dbconn.Secret) *textSearch {
	t := &textSearch{
		s: s, secrets: slices.Clone(secrets), byKey: make(map[dbconn.QueuedKey][]int),
		hasText: make([]bool, len(secrets)), hasOther: make([]bool, len(secrets)),
	}
	for i, sec := range secrets {
		if t.byKey[sec.QueuedKey] == nil {
			t.keys = append(t.keys, sec.QueuedKey)
		}
		t.byKey[sec.QueuedKey] = append(t.byKey[sec.QueuedKey], i)
	}
	return t
}

// run searches one store, and returns its revision. It sets hasOther[i] if the key of secret i has
// had another plain value, or a damaged one, which the write may be meant to replace.
func (t *textSearch) run(ctx context.Context, store dbconn.Reader, hasOther []bool) (engine.Rev, error) {
	losers, rev, err := losingKeys(ctx, store)
	if err != nil && !errors.Is(err, engine.ErrDamaged) {
		return 0, err
	}
	keys := slices.Clone(t.keys)
	contested := make(map[dbconn.QueuedKey]dbconn.QueuedKey) // by the key of the losing value
	for _, k := range t.keys {
		for _, loser := range losers.of(k) {
			keys, contested[loser] = append(keys, loser), k
		}
	}

	keys, err = session.KeysWithVersion(ctx, store, keys, isPlain)
	if err != nil {
		return 0, err
	}
	for _, k := range keys {
		owner, isLoser := contested[k]
		if !isLoser {
			owner = k
		}
		for _, i := range t.byKey[owner] {
			hasText, hasOtherValue, err := t.compare(ctx, store, k, &t.secrets[i])
			if err != nil {
				return 0, err
			}
			t.hasText[i] = t.hasText[i] || hasText
			hasOther[i] = hasOther[i] || (hasOtherValue && !isLoser)
		}
	}
	return rev, nil
}

// runInOldCopies searches the old copies that it can read.
func (t *textSearch) runInOldCopies(ctx context.Context) {
	paths, _ := local.OldCopies(t.s.Path(), local.Options{})
	for _, path := range paths {
		if db, err := openOldCopy(path); err == nil {
			_, _ = t.run(ctx, db, make([]bool, len(t.secrets)))
			db.Close()
		}
	}
}

// compare compares a secret with the plain values that are stored under a key.
func (t *textSearch) compare(ctx context.Context, store dbconn.Reader, k dbconn.QueuedKey, sec *dbconn.Secret) (hasText, hasOther bool, _ error) {
	if sec.Ciphertext != nil {
		// A secret that the user cannot decrypt matches nothing, because it cannot stand in for
		// the plain value.
		if plain, err := secret.Decrypt(sec.Ciphertext, t.s.Keys.AtHand()); err == nil {
			sec.Text = secret.SumsOfText(plain)
		}
		sec.Ciphertext = nil
	}

	err := eachValue(ctx, store, k, func(value []byte) {
		switch {
		case !isPlain(value):
		case sec.Text.Has(secret.SumOf(value)):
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
