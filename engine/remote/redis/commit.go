package redis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// Redis commits a transaction in one script, commit.lua, which checks it against the commits that
// it has missed and then writes it. This file sends the script, and acts on its answer. If the
// answer is lost, the script is sent again: it recognizes its own transaction in the log by the ID.
// turn.go explains turns, with which a client that keeps losing makes the other writers wait.

// A verdict is a decoded answer of commit.lua.
type verdict struct {
	status   int
	position               // the commit with statusCommitted; otherwise just the newest revision
	turn     string        // the token of the turn, with statusGranted and statusWaiting
	turnLeft time.Duration // how long that turn still lasts, with statusWaiting
	oldBytes storedBytes   // the size of the values that the commit replaces, with statusSlow
}

// These are the statuses of a verdict. They must match the numbers in commit.lua, except for
// statusReadsLost, which the script reports as an empty list.
const (
	statusReadsLost = iota - 1 // the server has lost the revision that the transaction has read
	statusRefused              // the client has to check the missed commits in the log
	statusCommitted            // by this try or an earlier one
	statusGranted              // refused, but this client has been granted the turn
	statusWaiting              // refused, and another client holds the turn
	statusSlow                 // copying the old values to the log needs a longer time limit
)

func parseVerdict(answer any) (v verdict, err error) {
	if isEmptyList(answer) {
		return verdict{status: statusReadsLost}, nil
	}

	var status, millisLeft uint64
	if err := decode(answer, items{&status, &v.rev}); err != nil {
		return v, err
	}
	v.status = int(status)

	switch v.status {
	case statusCommitted:
		err = decode(answer, items{nil, nil, &v.stamp})
	case statusGranted:
		err = decode(answer, items{nil, nil, &v.turn})
	case statusWaiting:
		err = decode(answer, items{nil, nil, &v.turn, &millisLeft})
		v.turnLeft = time.Duration(millisLeft) * time.Millisecond
	case statusSlow:
		err = decode(answer, items{nil, nil, (*int64)(&v.oldBytes)})
	}
	return v, err
}

// Commit implements store.Backend. It is not an error if the script refuses t because of other
// writers: the caller then reads the log, and may send t again. If another client holds the turn,
// Commit waits for that turn to end before it returns.
func (b *backend) Commit(ctx context.Context, t *store.Transaction) (store.Answer, error) {
	// If the script asks for more time to copy the old values, send it again with their size, which
	// extends the time limit for the answer.
	var oldBytes storedBytes
	v, err := b.sendCommit(ctx, t, oldBytes)
	for err == nil && v.oldBytes > oldBytes {
		oldBytes = v.oldBytes
		v, err = b.sendCommit(ctx, t, oldBytes)
	}
	if err != nil {
		return store.Answer{}, err
	}

	switch v.status {
	case statusReadsLost:
		return store.Answer{}, store.ErrReadsLost
	case statusRefused:
		t.NoteLoss()
	case statusCommitted:
		if t.Turn != nil && v.rev == t.Turn.After+1 {
			b.turns.recordUse()
		}
	case statusGranted:
		b.acceptTurn(t, v.turn, v.rev)
	case statusWaiting:
		b.awaitTurn(ctx, v.turn, v.rev, v.turnLeft)
	}
	return store.Answer{Committed: v.status == statusCommitted, Waited: v.status == statusWaiting, Rev: v.rev, Again: b.acks() > 0}, nil
}

// commitCommand returns the command that runs commit.lua. The named arguments are followed by the
// two bounds of each span that t has read, and then by the key, expiry and value of each write.
func (b *backend) commitCommand(t *store.Transaction, oldBytes storedBytes) []any {
	keys, spans := t.Reads()

	// The keys that were read share one argument, because Redis 6 limits the number of arguments.
	var namedKeys []byte
	for _, key := range keys {
		namedKeys = fmt.Appendf(namedKeys, "%d %s", len(key), key)
	}
	ownTurn := ""
	if t.Turn != nil {
		ownTurn = t.Turn.Token
	}

	named := []argument{
		{"id", t.ID},
		{"since", t.Since}, // the revision that the transaction has read
		{"sinceStamp", stampText(t.SinceStamp)},
		{"now", t.Now.UnixMilli()},
		{"afterHigh", t.After >> 16}, // the stamp that the new one must follow, in two parts; see store/encode.go
		{"afterLow", t.After & 0xffff},
		{"author", t.Author},
		{"message", t.Message},
		{"acks", b.acks()}, // how many replicas there must be
		{"turnTime", turnTime.Milliseconds()},
		{"turnGap", b.turnRequestFor(t)},
		{"ownTurn", ownTurn},     // the turn that the caller holds, or ""
		{"namedKeys", namedKeys}, // the keys that were read by name, each after its length and a space
		{"spanCount", len(spans)},
		{"oldBytes", oldBytes}, // the size of the old values that the time limit allows for
	}

	var args []any
	for _, r := range spans {
		args = append(args, r.From, r.To)
	}
	for _, w := range t.Writes {
		args = append(args, w.Key, store.EncodeExpires(&w), w.Value)
	}
	return scriptWith("commit", b.keys, named, args)
}

// sendCommit runs commit.lua. If it fails although the script may have committed, the error is an
// engine.ErrUnknownOutcome.
func (b *backend) sendCommit(ctx context.Context, t *store.Transaction, oldBytes storedBytes) (verdict, error) {
	command := b.commitCommand(t, oldBytes)
	answer, err := b.doAnd(ctx, b.replicate, command...)
	if errors.Is(err, store.ErrAgain) {
		return b.resendAfterRollback(ctx, command)
	}
	if err != nil && b.mayHaveCommitted(t, err) {
		return verdict{}, unknownOutcome(err)
	}
	if err != nil {
		return verdict{}, err
	}
	return parseVerdict(answer)
}

// resendAfterRollback sends a commit again after store.ErrAgain, which means that a new master
// lacks some unacknowledged transactions. An earlier try may have committed and survived, if only
// later transactions were lost. The script finds that out, so if it cannot run, the outcome is
// unknown.
//
// Each ErrAgain moves b.seen back to a transaction that the server has. So the loop repeats only
// after another rollback.
func (b *backend) resendAfterRollback(ctx context.Context, command []any) (verdict, error) {
	for {
		answer, err := b.doAnd(ctx, b.replicate, command...)
		if err == nil {
			return parseVerdict(answer)
		}
		if !errors.Is(err, store.ErrAgain) {
			return verdict{}, unknownOutcome(err)
		}
	}
}

// mayHaveCommitted reports whether the server may have committed t although sending it has failed
// with err.
func (b *backend) mayHaveCommitted(t *store.Transaction, err error) bool {
	if errors.As(err, new(store.LostError)) {
		return true
	}
	if !errors.Is(err, engine.ErrReplaced) {
		return false
	}

	// The server is back with older data, and lacks b.seen, the newest transaction that this client
	// has seen. If t has read that state, t is lost with it. If b.seen is newer, t may have been
	// committed before it, and have survived.
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.seen.rev > t.Since
}

func unknownOutcome(cause error) error {
	return fmt.Errorf("%w: %w", engine.ErrUnknownOutcome, cause)
}

// replicate is the followUp of commit.lua. After a commit, it waits until enough replicas have it,
// and records its position for detectRollback.
func (b *backend) replicate(cn *conn, answer any) error {
	// The script may have committed even if its answer is malformed. Failing here makes such an
	// answer count as lost.
	v, err := parseVerdict(answer)
	if err != nil || v.status != statusCommitted {
		return err
	}

	if b.acks() > 0 {
		if err := b.awaitReplicas(cn, "committed it", engine.ErrUnknownOutcome); err != nil {
			return err
		}
		b.advance(&b.safe, v.position)
	}
	b.advance(&b.seen, v.position)
	return nil
}
