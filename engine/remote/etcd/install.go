package etcd

import (
	"context"
	"errors"
	"fmt"

	"kvsh/engine/remote/store"
)

// A restore into a new database is a chain of store.Steps, which write versions and log records as
// they are. This file applies one step in one transaction of etcd. It relies on three things that
// etcd stores (keys.go lists all keys):
//
//   - The head is the header of the database, with its newest revision and stamp. Every commit and
//     every step writes it, so a compare-and-swap of the head detects other commits and steps.
//   - stepKey has the ID of the last step that was applied.
//   - The marker, store.UnfinishedKey, exists from the first step of a restore until the last.

// Install implements store.Backend. It returns store.ErrInterleaved if the database is not as the
// previous step has left it.
func (b *backend) Install(ctx context.Context, step *store.Step) error {
	for {
		state, err := b.readRestoreState(ctx)
		if err != nil {
			return err
		}
		if state.lastStepID == step.ID {
			// An earlier try has applied the step, but its answer was lost.
			return nil
		}
		if !state.isExpectedBy(step) {
			return store.ErrInterleaved
		}

		// If the head has changed since it was read, start again to find out who has written it.
		hasSameHead := unchanged(b.prefix+headKey, state.head.modRevision)
		outcome, err := b.txn(ctx, hasSameHead, b.stepOperations(step)...)
		if errors.Is(err, store.ErrFull) {
			return b.resolveFullStep(ctx, step, hasSameHead)
		}
		if err != nil || outcome.succeeded {
			return err
		}
	}
}

// A restoreState says how far a restore has come.
type restoreState struct {
	head       head
	lastStepID string
	hasMarker  bool
}

func (b *backend) readRestoreState(ctx context.Context) (restoreState, error) {
	var state restoreState
	var lastStep, marker result
	_, err := b.txn(ctx, nil,
		b.readHead(&state.head),
		read(b.prefix+stepKey, "").into(&lastStep),
		read(b.markerKey(), "").into(&marker))
	if err != nil {
		return restoreState{}, err
	}
	state.lastStepID = lastStep.first().value
	state.hasMarker = !marker.isEmpty()
	return state, nil
}

func (b *backend) markerKey() string { return b.prefix + livePrefix + store.UnfinishedKey }

// isExpectedBy reports whether a step may be applied to this state.
func (s *restoreState) isExpectedBy(step *store.Step) bool {
	hasExpectedHead := s.head.Newest == step.Since.Newest && s.head.Stamp == step.Since.Stamp

	// A first step follows no other, and takes over from any unfinished restore.
	isFirstStep := step.After == ""
	continuesChain := isFirstStep || step.After == s.lastStepID

	// A database with a commit but without the marker is in use, and must not be overwritten.
	isInUse := s.head.Newest > 0 && !s.hasMarker

	return hasExpectedHead && continuesChain && !isInUse
}

// resolveFullStep handles a step that etcd has answered with "out of space". It returns nil if etcd
// has applied the step nevertheless, as it does with the transaction that crosses its quota.
// hasSameHead is the condition with which the step was sent.
func (b *backend) resolveFullStep(ctx context.Context, step *store.Step, hasSameHead message) error {
	// A full etcd still accepts a transaction that only deletes, so the step can at least make
	// room. etcd keeps refusing writes until its alarm is disarmed, so the step fails all the same.
	if step.Clears {
		deletes := append(b.removeContent(), remove(b.prefix+stepKey, ""))
		_, _ = b.txn(ctx, hasSameHead, deletes...)
	}

	// This message is shorter than the usual one, because the restore command adds its own advice.
	full := &store.Error{Text: b.host() + " " + outOfSpace, Class: store.ErrFull}
	isThisStep := func(id string) bool { return id == step.ID }
	return b.resolveFull(ctx, full, b.prefix+stepKey, isThisStep)
}

// stepOperations returns all writes of a step.
func (b *backend) stepOperations(step *store.Step) []operation {
	// etcd limits the operations of one transaction, so the content goes into nested transactions.
	// The step's ID stays outside, because an older etcd checks its quota only for a top-level put.
	ops := nested(b.contentOperations(step))
	ops = append(ops, put(b.prefix+stepKey, step.ID))

	newHead := step.Head
	removesDatabase := newHead.Newest == 0
	if removesDatabase {
		return append(ops, remove(b.prefix+headKey, ""), remove(b.prefix+trimKey, ""))
	}
	return append(ops,
		put(b.prefix+headKey, fmt.Sprint(newHead.Newest, " ", newHead.Stamp)),
		put(b.prefix+trimKey, fmt.Sprint(newHead.First, " ", max(newHead.Trimmed.UnixMilli(), 0))))
}

// contentOperations returns the writes of a step to the versions, the log and the settings.
func (b *backend) contentOperations(step *store.Step) (ops []operation) {
	if step.Clears {
		ops = b.removeContent()
	}

	for _, version := range step.Versions {
		ops = append(ops, put(b.versionKey(version.Key, version.Deleted), store.EncodeVersion(&version)))

		// Tombstones and values with a TTL also have an entry in the index of expiries.
		if indexKey := b.expiryKey(&version); indexKey != "" {
			ops = append(ops, put(indexKey, fmt.Sprint(version.Rev)))
		}
	}
	for _, record := range step.Records {
		header := recordHeader(record.ID, record.Stamp, record.Author, record.Message)
		ops = append(ops, put(b.logKey(record.Rev), string(header)+record.Changes))
	}
	for name, value := range step.Settings {
		ops = append(ops, put(b.prefix+settingPrefix+name, value))
	}

	if step.Ends {
		ops = append(ops, remove(b.markerKey(), ""))
	}
	return ops
}

// removeContent returns the operations that remove the log and all versions. They spare the marker,
// which the step may write: etcd cannot remove and put the same key in one transaction.
func (b *backend) removeContent() []operation {
	marker := b.markerKey()
	afterMarker := marker + "\x00"
	return []operation{
		remove(b.prefix+livePrefix, marker),
		remove(afterMarker, b.endOf(livePrefix)),
		remove(b.all(expiryPrefix)),
		remove(b.all(logPrefix)),
		remove(b.all(deletedPrefix)),
	}
}
