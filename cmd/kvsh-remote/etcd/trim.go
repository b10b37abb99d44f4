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
	key := b.prefix + "hf"
	for {
		r, err := b.txn(ctx, nil, read(key, ""))
		if err != nil {
			return err
		}
		var mod uint64
		if len(r.found[0]) > 0 {
			mod = r.found[0][0].mod
		}
		first = max(first, b.parseHead(r.found[0]).First)
		removeLog := remove(b.logKey(0), b.logKey(first))
		r, err = b.txn(ctx, unchanged(key, mod), put(key, fmt.Sprint(first, " ", expiredMillis)), removeLog)
		if errors.Is(err, store.ErrFull) { // a full etcd still accepts deletes; see parseBounds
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
	from, to := b.prefix+"g", fmt.Sprintf("%sg%016x", b.prefix, expiredMillis+1)
	for {
		r, err := b.txn(ctx, nil, read(from, to).limit(trimBatch))
		if err != nil {
			return err
		}
		var removals []operation
		for _, p := range r.found[0] {
			from = p.key + "\x00"
			if engine.Rev(store.Number(p.value)) > first {
				continue
			}
			key := b.goneKey(p)
			notRewritten := unchanged(p.key, p.mod) // a commit of the key removes or replaces p
			removals = append(removals, onlyIf(notRewritten, remove(p.key, ""), remove(b.prefix+"d"+key, ""), remove(b.prefix+"x"+key, "")))
		}
		if len(removals) > 0 {
			always := unchanged(b.prefix, 0) // there is no such key; txn nests many operations only if it has a condition
			if _, err := b.txn(ctx, always, removals...); err != nil {
				return err
			}
		}
		if len(r.found[0]) < trimBatch {
			return nil
		}
	}
}

// date returns the time of the machine, from the header of an answer without gRPC.
func (c *client) date() (time.Time, error) {
	plain := http.Client{Transport: &http.Transport{TLSClientConfig: c.secure, DisableKeepAlives: true}, Timeout: answerTime}
	answer, err := plain.Get(c.scheme + "://" + c.host() + "/version")
	if err != nil {
		return time.Time{}, err
	}
	answer.Body.Close()
	return http.ParseTime(answer.Header.Get("Date"))
}

// measured returns what to trim if no machine tells the time. etcd does not tell it to its clients, and serves HTTP at another
// port if it was started with --listen-client-http-urls. But it can count: the key hm has the newest revision and the time at a
// moment, and hl has a lease that ends when history.keep has passed since. Then what was older at that moment can go, and the
// next measurement begins. So the log is kept for up to twice as long. The result is 0 while there is nothing to trim.
func (b *backend) measured(ctx context.Context, first engine.Rev, t, now time.Time) (engine.Rev, time.Time, error) {
	measure, lasts, keep := b.prefix+"hm", b.prefix+"hl", now.Sub(t)
	r, err := b.txn(ctx, nil, b.readHead(), read(measure, ""), read(lasts, ""))
	if err != nil || len(r.found[2]) > 0 {
		return 0, t, err
	}
	var begun pair
	if len(r.found[1]) > 0 {
		begun = r.found[1][0]
	}
	lease, err := b.call(ctx, "Lease/LeaseGrant", message(nil).number(1, uint64(keep/time.Second)+1))
	if err != nil {
		return 0, t, err
	}
	_, err = b.txn(ctx, unchanged(measure, begun.mod),
		put(measure, fmt.Sprint(b.parseHead(r.found[0]).Newest, " ", now.UnixMilli(), " ", int64(keep))), put(lasts, "").lease(lease.get(2).number))
	f := strings.Fields(begun.value)
	if err != nil || len(f) != 3 || store.Number(f[2]) < uint64(keep) {
		return 0, t, err
	}
	at := time.UnixMilli(int64(store.Number(f[1])))
	if t.Before(at) {
		at = t
	}
	return min(first, engine.Rev(store.Number(f[0]))), at, nil
}
