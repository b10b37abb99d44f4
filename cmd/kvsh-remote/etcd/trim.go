package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
)

// trimBatch is how many keys one transaction of a Trim removes at most.
const trimBatch = 1000

// Trim implements store.Backend.
func (b *backend) Trim(ctx context.Context, first engine.Rev, expired, now time.Time) (err error) {
	if !now.IsZero() {
		first, expired, err = b.checkedByServer(ctx, first, expired, now)
		if first == 0 || err != nil {
			return err
		}
	}
	expiredMillis := max(expired.UnixMilli(), 0)
	if err := b.trimLog(ctx, first, expiredMillis); err != nil {
		return err
	}
	return b.removeEnded(ctx, first, expiredMillis)
}

// checkedByServer returns what may be trimmed if the server has to confirm the time now. first is 0 if that is nothing.
func (b *backend) checkedByServer(ctx context.Context, first engine.Rev, expired, now time.Time) (engine.Rev, time.Time, error) {
	server, err := b.date()
	if err != nil {
		return b.measured(ctx, first, expired, now)
	}
	if now.After(server.Add(time.Minute)) {
		return 0, expired, nil
	}
	return first, expired, nil
}

// trimLog removes the transactions before first, and records that.
func (b *backend) trimLog(ctx context.Context, first engine.Rev, expiredMillis int64) error {
	key := b.prefix + trimKey
	for {
		stored, err := b.get(ctx, key)
		if err != nil {
			return err
		}
		mod := stored.first().modRevision
		first = max(first, b.parseHead(stored).First)
		removeLog := remove(b.logKey(0), b.logKey(first))
		r, err := b.txn(ctx, unchanged(key, mod), put(key, fmt.Sprint(first, " ", expiredMillis)), removeLog)
		if errors.Is(err, store.ErrFull) { // a full etcd still accepts deletes; see logStart
			r, err = b.txn(ctx, unchanged(key, mod), remove(key, ""), removeLog)
		}
		if err != nil || r.succeeded {
			return err
		}
	}
}

// removeEnded removes the keys that were deleted or have expired by a time, unless they were written after revision first,
// which can be if a clock is wrong.
func (b *backend) removeEnded(ctx context.Context, first engine.Rev, expiredMillis int64) error {
	from, to := b.prefix+expiryPrefix, b.expiryKeyAt(expiredMillis+1)
	for {
		var ended result
		if _, err := b.txn(ctx, nil, read(from, to).limit(trimBatch).into(&ended)); err != nil {
			return err
		}
		var removals []operation
		for _, p := range ended.pairs {
			from = p.key + "\x00"
			if engine.Rev(store.Number(p.value)) > first {
				continue
			}
			key := b.keyOfExpiryEntry(p)
			notRewritten := unchanged(p.key, p.modRevision) // a commit of the key removes or replaces p
			live, deleted := b.prefix+livePrefix+key, b.prefix+deletedPrefix+key
			removals = append(removals, onlyIf(notRewritten, remove(p.key, ""), remove(live, ""), remove(deleted, "")))
		}
		if err := b.doInBatches(ctx, removals); err != nil {
			return err
		}
		if len(ended.pairs) < trimBatch {
			return nil
		}
	}
}

// date returns the time of the machine, from the header of an answer without gRPC.
func (c *client) date() (time.Time, error) {
	plain := http.Client{Transport: &http.Transport{TLSClientConfig: c.secure.Clone(), DisableKeepAlives: true}, Timeout: answerTime}
	answer, err := plain.Get(c.scheme + "://" + c.host() + "/version")
	if err != nil {
		return time.Time{}, err
	}
	answer.Body.Close()
	return http.ParseTime(answer.Header.Get("Date"))
}

// measured returns what to trim if no machine tells the time. etcd does not tell it to its clients, and serves HTTP at another
// port if it was started with --listen-client-http-urls. But it can count: measureKey has the newest revision and the time at a
// moment, and timerKey has a lease that ends when history.keep has passed since. Then what was older at that moment can go, and
// the next measurement begins. So the log is kept for up to twice as long. The result is 0 while there is nothing to trim.
func (b *backend) measured(ctx context.Context, first engine.Rev, t, now time.Time) (engine.Rev, time.Time, error) {
	measure, timer, keep := b.prefix+measureKey, b.prefix+timerKey, now.Sub(t)
	var h head
	var begun, running result
	_, err := b.txn(ctx, nil, b.readHead(&h), read(measure, "").into(&begun), read(timer, "").into(&running))
	if err != nil || !running.isEmpty() {
		return 0, t, err
	}

	lease, err := b.grantLease(ctx, uint64(keep/time.Second)+1)
	if err != nil {
		return 0, t, err
	}
	_, err = b.txn(ctx, unchanged(measure, begun.first().modRevision),
		put(measure, fmt.Sprint(h.Newest, " ", now.UnixMilli(), " ", int64(keep))), put(timer, "").lease(lease))

	f := strings.Fields(begun.first().value)
	if err != nil || len(f) != 3 {
		return 0, t, err
	}
	newest, millis, length := store.Number(f[0]), store.Number(f[1]), store.Number(f[2])
	if length < uint64(keep) {
		return 0, t, nil
	}

	at := time.UnixMilli(int64(millis))
	if t.Before(at) {
		at = t
	}
	return min(first, engine.Rev(newest)), at, nil
}
