package store

import (
	"context"
	"fmt"
	"time"

	"kvsh/engine"
)

// A Gauge is a Backend that can measure how full its server is. It is meant for a server that
// refuses the writes of all its clients once it is full, as etcd does.
type Gauge interface {
	// Space returns the bytes that all clients use, and their limit, which is 0 if it is not known.
	Space(ctx context.Context) (used, quota int64)
}

// fullPercent is how full a server must be for a warning. The remaining space has to last until
// somebody reacts.
const fullPercent = 70

// These sizes are in bytes.
const (
	keyOverhead     = 64       // roughly what a server stores for a key beside its name and value
	largeWrite      = 16 << 10 // smaller writes do not count toward spaceCheckEvery
	spaceCheckEvery = 256 << 10
)

// checkSpaceAfter runs after some keys of the given total size were written. trimIfDue checks the
// space only at every 100th commit and at the first commit of a day, and large writes could fill
// the server in between. A check costs up to two requests, so a process makes one after its first
// large write, and then after every spaceCheckEvery bytes of large writes.
func (s *Store) checkSpaceAfter(ctx context.Context, keys, size int) {
	size += keys * keyOverhead
	if size < largeWrite {
		return
	}

	left := s.untilSpaceCheck.Add(-int64(size))
	if left <= 0 {
		s.untilSpaceCheck.Store(spaceCheckEvery)
		s.warnIfNearlyFull(ctx)
	}
}

// warnIfNearlyFull warns the user, at most once an hour, if the server is at least fullPercent
// full. It does not make room by itself, because the setting history.keep promises how long history
// stays.
func (s *Store) warnIfNearlyFull(ctx context.Context) {
	gauge, isGauge := unguarded(s.backend).(Gauge)
	now := s.options.Now()
	hasWarned := now.Sub(time.Unix(s.warnedOfSpace.Load(), 0)) < time.Hour
	if !isGauge || hasWarned || s.options.Notice == nil {
		return
	}

	used, quota := gauge.Space(ctx)
	if quota <= 0 || used*100/quota < fullPercent {
		return
	}

	s.warnedOfSpace.Store(now.Unix())
	const text = `etcd is %d%% full, and at 100%% it refuses the writes of every application; to keep less history there, ` +
		`lower history.keep, run "compact --keep AGE", and then compact etcd as "kvsh help redis-etcd etcd" shows`
	s.options.Notice(engine.Notice{Kind: engine.NoticeWarning, Text: fmt.Sprintf(text, used*100/quota)})
}
