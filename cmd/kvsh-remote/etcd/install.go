package etcd

import (
	"context"
	"errors"
	"fmt"

	"kvsh/cmd/kvsh-remote/store"
)

func (b *backend) markerKey() string { return b.prefix + livePrefix + store.UnfinishedKey }

// Install implements store.Backend. Every step writes the head, so comparing the head also detects the steps of other restores.
func (b *backend) Install(ctx context.Context, step *store.Step) error {
	for {
		var h head
		var storedStep, marker result
		_, err := b.txn(ctx, nil, b.readHead(&h), read(b.prefix+stepKey, "").into(&storedStep), read(b.markerKey(), "").into(&marker))
		if err != nil {
			return err
		}

		lastStep := storedStep.first().value
		switch {
		case lastStep == step.ID: // The first answer was lost.
			return nil
		case h.Newest != step.Since.Newest, h.Stamp != step.Since.Stamp,
			step.After != "" && step.After != lastStep,
			h.Newest > 0 && marker.isEmpty():
			return store.ErrInterleaved
		}

		hasSameHead := unchanged(b.prefix+headKey, h.modRevision)
		r, err := b.txn(ctx, hasSameHead, b.operationsOf(step)...)
		if errors.Is(err, store.ErrFull) {
			if step.Clears { // A full etcd still accepts deletes. Its alarm stays, so the error does too.
				_, _ = b.txn(ctx, hasSameHead, append(b.removeContent(), remove(b.prefix+stepKey, ""))...)
			}
			full := &store.Error{Text: b.host() + " " + outOfSpace, Class: store.ErrFull} // The command knows what else helps.
			return b.resolveFull(ctx, full, b.prefix+stepKey, func(id string) bool { return id == step.ID })
		}
		if err != nil || r.succeeded {
			return err
		}
	}
}

// removeContent removes the log and all versions but the marker. etcd cannot remove and put the same key in one transaction.
func (b *backend) removeContent() []operation {
	return []operation{
		remove(b.prefix+livePrefix, b.markerKey()), remove(b.markerKey()+"\x00", b.endOf(livePrefix)),
		remove(b.all(expiryPrefix)), remove(b.all(logPrefix)), remove(b.all(deletedPrefix)),
	}
}

func (b *backend) operationsOf(step *store.Step) (ops []operation) {
	if step.Clears {
		ops = b.removeContent()
	}

	for _, e := range step.Versions {
		kind := livePrefix
		if e.Deleted {
			kind = deletedPrefix
		}
		ops = append(ops, put(b.prefix+kind+e.Key, store.EncodeVersion(&e)))
		if key := b.expiryKey(&e); key != "" {
			ops = append(ops, put(key, fmt.Sprint(e.Rev)))
		}
	}

	for _, r := range step.Records {
		ops = append(ops, put(b.logKey(r.Rev), string(recordHeader(r.ID, r.Stamp, r.Author, r.Message))+r.Changes))
	}
	for name, value := range step.Settings {
		ops = append(ops, put(b.prefix+settingPrefix+name, value))
	}
	if step.Ends {
		ops = append(ops, remove(b.markerKey(), ""))
	}
	ops = append(nested(ops), put(b.prefix+stepKey, step.ID)) // An older etcd checks its quota only for a put that is not nested.

	h := step.Head
	if h.Newest == 0 {
		return append(ops, remove(b.prefix+headKey, ""), remove(b.prefix+trimKey, ""))
	}
	return append(ops,
		put(b.prefix+headKey, fmt.Sprint(h.Newest, " ", h.Stamp)),
		put(b.prefix+trimKey, fmt.Sprint(h.First, " ", max(h.Trimmed.UnixMilli(), 0))))
}
