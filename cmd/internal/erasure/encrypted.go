package erasure

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/show/changes"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/format"
	"kvsh/format/secret"
)

// To encrypt a key in place is to replace its plain value with the same value as a secret. The user
// means to hide that value, so the earlier values of the key are erased, as by forget
// --keep-current. A secret with any other value erases nothing, because its key may be mistyped.
//
//	rev 1  set token old
//	rev 2  set token s3cret
//	rev 3  set --secret token s3cret    erases revisions 1 and 2
//	rev 4  set --secret token s3cret    does so too, if they are still there
//
// The history decides, after the commit. So a write that was not committed erases nothing, and a
// write that is repeated after a kill finishes the job.
//
// An erasure rewrites the whole database. So a script collects its encryptions in
// Session.Unerased, and erases them together (see Flush).

// Written says that a command has written secrets to some keys, with the outcome w. It erases their
// plain text, unless a transaction or a script does that later. inPlace are the keys that had their
// secret as a plain value before the write, which only a dry run needs.
func Written(ctx context.Context, s *session.Session, keys, inPlace []dbconn.QueuedKey, w dbconn.WriteResult) error {
	switch {
	case len(keys) == 0:
		return nil
	case s.Settings.DryRun:
		return preview(ctx, s, keys, inPlace)
	case w.Queued:
		tx := s.DB.Tx()
		tx.Encrypted = append(tx.Encrypted, keys...)
		return nil
	}
	return eraseOrDefer(ctx, s, keys, false)
}

// Committed is like Written, for the secrets of a transaction that has been committed.
func Committed(ctx context.Context, s *session.Session, tx *dbconn.Tx) error {
	if len(tx.Encrypted) == 0 {
		return nil
	}
	isEncrypted := setOf(tx.Encrypted)
	hasOtherWrites := slices.ContainsFunc(tx.Keys(), func(k dbconn.QueuedKey) bool { return !isEncrypted[k] })
	return eraseOrDefer(ctx, s, tx.Encrypted, hasOtherWrites)
}

// Flush erases the plain text that a script has left for later.
func Flush(ctx context.Context, s *session.Session) error {
	encryptions := s.Unerased
	s.Unerased = nil
	return erasePlainText(ctx, s, encryptions)
}

// eraseOrDefer finds the committed secrets that have encrypted their key in place, and erases the
// plain text now or in Flush. mayBeRenamed says that their commit may also have renamed the keys.
func eraseOrDefer(ctx context.Context, s *session.Session, keys []dbconn.QueuedKey, mayBeRenamed bool) error {
	isSeen := make(map[dbconn.QueuedKey]bool)
	keys = slices.DeleteFunc(slices.Clone(keys), func(k dbconn.QueuedKey) bool {
		isRepeat := isSeen[k]
		isSeen[k] = true
		return isRepeat
	})

	var found []session.Encryption
	var exposed []dbconn.QueuedKey
	for {
		var err error
		found, exposed, err = findEncryptions(ctx, s, keys, mayBeRenamed)
		if err == nil {
			break
		}
		if ctx.Err() != nil || !s.DB.RefreshIfReplaced(err) {
			return notErasedError(s, keys, err)
		}
	}

	// A line with --db cannot wait, because Flush works on the database of the session.
	isSessionDB := s.LineDB == ""
	if isSessionDB {
		exposed = slices.DeleteFunc(exposed, func(k dbconn.QueuedKey) bool {
			return slices.ContainsFunc(s.Unerased, func(e session.Encryption) bool { return e.QueuedKey == k })
		})
	}
	alertOfPlainText(s, exposed)
	if s.DefersErasure && isSessionDB {
		s.Unerased = append(s.Unerased, found...)
		return nil
	}
	return erasePlainText(ctx, s, found)
}

// alertOfPlainText tells the user of secrets whose history has other values in plain text.
func alertOfPlainText(s *session.Session, keys []dbconn.QueuedKey) {
	s.TellExposed(notice.LevelAlert, keys, "in plain text")
}

// findEncryptions returns the encryptions in place among keys that hold secrets, and the other keys
// whose history has plain text. It first finishes an erasure that was killed in its last step.
func findEncryptions(ctx context.Context, s *session.Session, keys []dbconn.QueuedKey, mayBeRenamed bool) (
	found []session.Encryption, exposed []dbconn.QueuedKey, _ error,
) {
	path := s.Path()
	if dbpath.IsMemory(path) {
		return nil, nil, nil
	}
	if !dbpath.IsURL(path) {
		// No erasure can have run in a folder that may not be listed.
		if err := local.FinishForget(ctx, path, optionsFor(s, path)); err != nil && !errors.Is(err, fs.ErrPermission) {
			return nil, nil, err
		}
	}
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil {
		return nil, nil, err
	}

	withPlainText, err := session.KeysWithVersion(ctx, store, keys, isPlain)
	// An erasure in the copy that try has made would not reach the real database.
	if err != nil || s.TriedCopy() != "" {
		return nil, withPlainText, err
	}
	for _, k := range withPlainText {
		e, ok, err := findEncryption(ctx, s, store, k)
		switch {
		case err != nil:
			return nil, nil, err
		case ok:
			found = append(found, e)
		default:
			exposed = append(exposed, k)
		}
	}

	if mayBeRenamed {
		isFound := setOf(keysOf(found))
		others := slices.DeleteFunc(slices.Clone(keys), func(k dbconn.QueuedKey) bool { return isFound[k] })
		renamed, err := findRenamed(ctx, s, store, others)
		return append(found, renamed...), exposed, err
	}
	return found, exposed, nil
}

func isPlain(value []byte) bool { return !secret.Is(value) }

// findEncryption looks for the write that has encrypted the current secret of a key in place.
func findEncryption(ctx context.Context, s *session.Session, store dbconn.Reader, k dbconn.QueuedKey) (
	e session.Encryption, ok bool, _ error,
) {
	var plain []byte
	var newer engine.Entry // the version that has replaced v
	for v, err := range storedVersions(ctx, store, k) {
		switch {
		case errors.Is(err, engine.ErrDamaged):
			return e, false, nil // The write may be meant to replace the damaged value.
		case err != nil:
			return e, false, err
		case newer.Rev == 0:
			plain, ok = decrypt(s, v)
			if !ok {
				return e, false, nil
			}
		case !v.Deleted && isPlain(v.Value):
			// Only the newest plain value counts, because an erasure further back would leave it.
			replacement, isSecret := decrypt(s, newer)
			ok = isSecret && secret.IsSameText(replacement, v.Value) && secret.IsSameText(plain, v.Value)
			return session.Encryption{QueuedKey: k, Rev: newer.Rev, Stamp: newer.Stamp, Found: time.Now()}, ok, nil
		}
		newer = v
	}
	return e, false, nil
}

// decrypt returns the plain text of a version that holds one of the user's secrets.
func decrypt(s *session.Session, v engine.Entry) (plain []byte, ok bool) {
	if v.Deleted || !secret.Is(v.Value) {
		return nil, false
	}
	plain, err := secret.Decrypt(v.Value, s.Keys.AtHand())
	return plain, err == nil
}

// findRenamed returns the current secrets of the keys, if their commit has moved the plain text of
// any of them from another key.
func findRenamed(ctx context.Context, s *session.Session, store dbconn.Reader, keys []dbconn.QueuedKey) ([]session.Encryption, error) {
	var candidates []session.Encryption
	err := store.View(ctx, func(tx engine.Tx) error {
		candidates = nil
		for _, k := range dbconn.Prefetched(keys, tx) {
			v, err := tx.In(k.Family).Get(k.Key)
			if err != nil && !errors.Is(err, engine.ErrNotFound) {
				return err
			}
			if plain, ok := decrypt(s, v); ok {
				sum := changes.SumOf(plain)
				candidates = append(candidates, session.Encryption{
					QueuedKey: k, Rev: v.Rev, Stamp: v.Stamp, Found: time.Now(), IsRenamed: true, PlainSum: sum,
				})
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	sel, err := selectValues(ctx, store, targetsOf(candidates), engine.Newest)
	if err != nil {
		return nil, err
	}
	isMoved := make(map[changes.ValueSum]bool)
	for _, m := range sel.moved {
		isMoved[m.Sum] = true
	}
	return slices.DeleteFunc(candidates, func(e session.Encryption) bool { return !isMoved[e.PlainSum] }), nil
}

// erasePlainText erases the values that precede some encryptions.
func erasePlainText(ctx context.Context, s *session.Session, encryptions []session.Encryption) error {
	if len(encryptions) == 0 {
		return nil
	}
	s.WatchSignals() // A single set has not needed that so far.

	p, err := newPlan(ctx, s, targetsOf(encryptions))
	if err == nil {
		err = p.checkRemnants(ctx)
	}
	if err == nil {
		err = p.erase(ctx, p.describePlainText())
	}
	if err != nil {
		return notErasedError(s, keysOf(encryptions), err)
	}
	p.NoteOtherCopies(ctx)
	return nil
}

// preview is Written for a dry run.
func preview(ctx context.Context, s *session.Session, keys, inPlace []dbconn.QueuedKey) error {
	if s.DB.Reader() == nil || dbpath.IsMemory(s.Path()) {
		return nil
	}
	isInPlace := setOf(inPlace)
	others := slices.DeleteFunc(slices.Clone(keys), func(k dbconn.QueuedKey) bool { return isInPlace[k] })
	exposed, _ := session.KeysWithVersion(ctx, s.DB.Reader(), others, isPlain) // It is only for the alert.
	alertOfPlainText(s, exposed)
	if len(inPlace) == 0 {
		return nil
	}

	var targets []target
	for _, k := range inPlace {
		targets = append(targets, target{QueuedKey: k, scope: plainValues})
	}
	p, err := newPlan(ctx, s, targets)
	if err == nil {
		err = p.checkRemnants(ctx)
	}
	if err != nil {
		return &exit.Error{Code: exit.IO, Err: fmt.Errorf("the plain text could not be erased: %w", err)}
	}
	s.Note("dry run: would remove " + p.describePlainText())
	return nil
}

// describePlainText is String for the targets of encryptions.
func (p *Plan) describePlainText() string {
	own := "the plain text of " + nameKeys(p.targets[0].Key, p.keys)
	if p.values > p.current {
		own += " (" + format.HumanPlural(p.values-p.current, "earlier value") + ")"
	}
	return listOf(append([]string{own}, p.describeElsewhere()...))
}

// nameKeys names the first of n keys if it is the only one, and otherwise counts them.
func nameKeys(first string, n int64) string {
	if n <= 1 {
		return quote.Word(first)
	}
	return format.HumanPlural(n, "key")
}

// notErasedError returns the error of a command that has committed its secrets, and then failed to
// erase their plain text.
func notErasedError(s *session.Session, keys []dbconn.QueuedKey, err error) error {
	commands := s.ForgetEarlierCommands(keys)
	hint := exit.HintOf(err)
	switch {
	case hint.IsZero():
		hint = notice.Hint("to erase it, repeat the write, or run")
	case errors.Is(err, errHasOtherWrites):
		commands = nil // forget would remove these writes.
	default:
		commands[0] = commands[0].WithLabel("afterwards, repeat the write, or run")
	}
	hint.Commands = slices.Concat(hint.Commands, commands)

	what := nameKeys(keys[0].Key, int64(len(keys)))
	return &exit.Error{
		Code: exit.IO, Hint: hint, IsResumable: true,
		Err: fmt.Errorf("the secret is stored, but the plain text of %s is not erased: %w", what, err),
	}
}

func targetsOf(encryptions []session.Encryption) (targets []target) {
	for _, e := range encryptions {
		t := target{QueuedKey: e.QueuedKey, scope: beforeSecret, secretRev: e.Rev, secretStamp: e.Stamp}
		if e.IsRenamed {
			t.scope, t.plainSum = movedToSecret, e.PlainSum
		}
		targets = append(targets, t)
	}
	return targets
}

func keysOf(encryptions []session.Encryption) (keys []dbconn.QueuedKey) {
	for _, e := range encryptions {
		keys = append(keys, e.QueuedKey)
	}
	return keys
}

func setOf(keys []dbconn.QueuedKey) map[dbconn.QueuedKey]bool {
	set := make(map[dbconn.QueuedKey]bool, len(keys))
	for _, k := range keys {
		set[k] = true
	}
	return set
}
