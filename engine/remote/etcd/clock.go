package etcd

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// A trim removes the history that is older than some period, the retention. A client whose clock is
// ahead would remove too much, so the server normally has to confirm the trimLimit: the first
// revision that stays, and the time by which a key must have been deleted or have expired to be
// removed.
//
// etcd's gRPC API does not tell the time, but the Date header of a plain HTTP response does. That
// fails if etcd serves HTTP at another port (--listen-client-http-urls). Then a lease serves as a
// timer, because etcd counts its seconds without the client's clock. With a retention of one hour:
//
//	time    newest revision   what a trim does
//	10:00   500               It records revision 500, and starts a timer of one hour.
//	10:30   700               Nothing, because the timer is running.
//	11:05   900               Revision 500 is over an hour old, so it trims up to there. It
//	                          records revision 900, and starts the timer again.
//
// So with the timer, history can stay for about twice the retention, even if trims are frequent.

// maxClockLead is how far the client's clock may be ahead of the server's.
const maxClockLead = time.Minute

// confirmLimit returns the part of a wanted trim that the server confirms. now is the client's time
// from which the limit was derived. If mayTrim is false, nothing may be removed this time.
func (b *backend) confirmLimit(ctx context.Context, wanted trimLimit, now time.Time) (_ trimLimit, mayTrim bool, _ error) {
	serverNow, err := b.serverTime()
	if err != nil {
		return b.confirmByTimer(ctx, wanted, now)
	}
	isClientAhead := now.After(serverNow.Add(maxClockLead))
	return wanted, wanted.first > 0 && !isClientAhead, nil
}

// serverTime returns the time of the current host, from the header of a plain HTTP response.
func (c *client) serverTime() (time.Time, error) {
	transport := &http.Transport{TLSClientConfig: c.secure.Clone(), DisableKeepAlives: true}
	plain := http.Client{Transport: transport, Timeout: answerTime}
	response, err := plain.Get(c.scheme + "://" + c.host() + "/version")
	if err != nil {
		return time.Time{}, err
	}
	response.Body.Close()
	return http.ParseTime(response.Header.Get("Date"))
}

// confirmByTimer is confirmLimit for a server that does not tell the time. Unless the timer is
// still running, it starts the next measurement, and confirms what the finished one has proved.
func (b *backend) confirmByTimer(ctx context.Context, wanted trimLimit, now time.Time) (_ trimLimit, mayTrim bool, _ error) {
	var current head
	var stored, timer result
	_, err := b.txn(ctx, nil,
		b.readHead(&current),
		read(b.prefix+measureKey, "").into(&stored),
		read(b.prefix+timerKey, "").into(&timer))
	if err != nil {
		return trimLimit{}, false, err
	}
	isTimerRunning := !timer.isEmpty()
	if isTimerRunning {
		return trimLimit{}, false, nil
	}

	retention := now.Sub(wanted.endedBy)
	next := measurement{newest: current.Newest, startedAt: now, length: retention}
	if err := b.startMeasurement(ctx, next, stored.first()); err != nil {
		return trimLimit{}, false, err
	}

	// A measurement is too short if the retention was raised while it ran. The comparison is
	// unsigned, so that no valid measurement confirms a negative retention.
	finished, exists := parseMeasurement(stored.first().value)
	if !exists || uint64(finished.length) < uint64(retention) {
		return trimLimit{}, false, nil
	}
	limit := finished.restrict(wanted)
	return limit, limit.first > 0, nil
}

// A measurement is one run of the timer. Once the timer has ended, every commit up to newest is at
// least length old, whatever the clients' clocks say.
type measurement struct {
	newest    engine.Rev // the newest revision at the start
	startedAt time.Time  // by the client's clock
	length    time.Duration
}

// startMeasurement stores a measurement and starts its timer, unless another client has replaced
// the previous measurement first. The timer is timerKey, which etcd removes when its lease ends.
func (b *backend) startMeasurement(ctx context.Context, m measurement, previous pair) error {
	// A lease lasts whole seconds, and must not end before m.length has passed.
	seconds := uint64(m.length/time.Second) + 1
	lease, err := b.grantLease(ctx, seconds)
	if err != nil {
		return err
	}

	key := b.prefix + measureKey
	_, err = b.txn(ctx, unchanged(key, previous.modRevision),
		put(key, m.encode()),
		put(b.prefix+timerKey, "").lease(lease))
	return err
}

// restrict reduces a limit to what existed at the start of the measurement.
func (m measurement) restrict(limit trimLimit) trimLimit {
	limit.first = min(limit.first, m.newest)
	if m.startedAt.Before(limit.endedBy) {
		limit.endedBy = m.startedAt
	}
	return limit
}

// encode returns the value of measureKey: the revision, the start in Unix milliseconds, and the
// length in nanoseconds.
func (m measurement) encode() string {
	return fmt.Sprint(m.newest, " ", m.startedAt.UnixMilli(), " ", m.length.Nanoseconds())
}

// parseMeasurement reverses encode. It fails for the empty value of a key that does not exist.
func parseMeasurement(value string) (_ measurement, ok bool) {
	fields := strings.Fields(value)
	if len(fields) != 3 {
		return measurement{}, false
	}
	return measurement{
		newest:    engine.Rev(store.Number(fields[0])),
		startedAt: time.UnixMilli(int64(store.Number(fields[1]))),
		length:    time.Duration(store.Number(fields[2])),
	}, true
}
