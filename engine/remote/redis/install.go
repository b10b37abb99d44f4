package redis

import (
	"context"
	"fmt"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// A restore into a new database is a chain of store.Steps, which write versions and log records as
// they are. install.lua applies one step atomically. The server remembers the ID of the last step,
// so a step that is sent twice counts once, and no step can follow one that a failover has lost.

// Install implements store.Backend. It returns store.ErrInterleaved if the database is not as the
// previous step has left it. It waits for the replicas as a commit does.
func (b *backend) Install(ctx context.Context, step *store.Step) error {
	// Forget the commits that detectRollback looks for, because the step may remove them from the
	// log. During a restore, the chain of steps detects a loss instead.
	b.mu.Lock()
	b.seen, b.safe = position{}, position{}
	b.mu.Unlock()

	// The script answers 1 if it has applied the step, and 0 if it has rejected it.
	const applied = int64(1)
	replicate := func(cn *conn, answer any) error {
		if b.acks() == 0 || answer != applied {
			return nil
		}
		return b.awaitReplicas(cn, "stored part of the backup", engine.ErrUnknownOutcome)
	}
	answer, err := b.doAnd(ctx, replicate, b.installCommand(step)...)
	if err != nil {
		return err
	}
	if answer != applied {
		return store.ErrInterleaved
	}
	return nil
}

// installCommand returns the command that runs install.lua. The order of the arguments must match
// the list at the top of that script.
func (b *backend) installCommand(step *store.Step) []any {
	h := step.Head
	args := []any{
		step.ID, step.After, fmt.Sprintf("%d %s", step.Since.Newest, stampText(step.Since.Stamp)), store.UnfinishedKey,
		step.Clears, step.Ends, b.acks(), h.Newest, h.Stamp >> 16, h.Stamp & 0xffff, h.First, max(h.Trimmed.UnixMilli(), 0),
		len(step.Versions), len(step.Records),
	}

	for _, e := range step.Versions {
		// endsAt is when the key was deleted or will expire, or "" for a value without a TTL.
		var endsAt any = ""
		if e.Deleted {
			endsAt = e.Stamp.Time().UnixMilli()
		} else if !e.Expires.IsZero() {
			endsAt = e.Expires.UnixMilli()
		}
		args = append(args, e.Key, store.EncodeVersion(&e), e.Deleted, endsAt)
	}
	for _, r := range step.Records {
		args = append(args, r.Rev, r.ID, stampText(r.Stamp), r.Author, r.Message, r.Changes)
	}
	for name, value := range step.Settings {
		args = append(args, name, value)
	}
	return script("install", b.keys, args...)
}

// stampText returns the timestamp of a commit as the log stores it: the high 48 bits and the low 16
// bits, separated by a space. It is split because a Lua number holds only 53 bits of an integer.
func stampText(s engine.Stamp) string { return fmt.Sprintf("%d %d", s>>16, s&0xffff) }
