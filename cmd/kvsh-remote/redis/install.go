package redis

import (
	"context"
	"fmt"

	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
)

// Install implements store.Backend.
func (b *backend) Install(ctx context.Context, step *store.Step) error {
	b.mu.Lock()
	b.seen, b.safe = position{}, position{} // The step may remove them from the log. The chain of steps detects a loss instead.
	b.mu.Unlock()
	const applied = int64(1)
	replicate := func(cn *conn, answer any) error {
		if b.acks == 0 || answer != applied {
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
	if step.Since.Newest == 0 { // The step has created the database, so the user gets the warnings of a first commit.
		b.afterCommit(&store.Transaction{Contest: new(store.Contest)}, 1)
	}
	return nil
}

// installCommand returns the command that runs install.lua.
func (b *backend) installCommand(step *store.Step) []any {
	h := step.Head
	args := []any{
		step.ID, step.After, fmt.Sprintf("%d %s", step.Since.Newest, stampText(step.Since.Stamp)), store.UnfinishedKey,
		step.Clears, step.Ends, b.acks, h.Newest, h.Stamp >> 16, h.Stamp & 0xffff, h.First, max(h.Trimmed.UnixMilli(), 0),
		len(step.Versions), len(step.Records),
	}
	for _, e := range step.Versions {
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

// stampText returns a stamp as the log has it: two numbers with a space.
func stampText(s engine.Stamp) string { return fmt.Sprintf("%d %d", s>>16, s&0xffff) }
