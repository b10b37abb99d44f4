package store

import (
	"time"

	"kvsh/engine"
)

// An outage is a series of tries that have all failed with the same ErrSoon, as while the servers
// elect a new leader. The concurrent calls of Connection.Repeat share it through their Connection,
// and a call skips its try if another call has just failed in the same way. So a process that
// watches the log and renews many locks bothers the servers, and the user, no more than a single
// call does.
type outage struct {
	err     error
	lastTry time.Time
	tries   int
	isTold  bool // the user has been told
}

// outageOf returns the current outage if it has the same message as err, and otherwise an empty
// one. Waiting calls try again after slowPause at most, so an outage counts as over if it has had
// no failed try for twice that time.
func (c *Connection) outageOf(err error) outage {
	o, _ := c.outage.Load().(outage)
	if o.err == nil || err == nil || o.err.Error() != err.Error() || time.Since(o.lastTry) > 2*slowPause {
		return outage{}
	}
	return o
}

// recordOutage adds a try that has failed with an ErrSoon.
func (c *Connection) recordOutage(err error) {
	o := c.outageOf(err)
	o.err, o.lastTry = err, time.Now()
	o.tries++
	c.outage.Store(o)
}

// tellOutage tells the user why a call waits, unless another call has done so.
func (c *Connection) tellOutage(err error) {
	o := c.outageOf(err)
	if o.isTold || c.Notice == nil {
		return
	}
	o.isTold = true
	c.outage.Store(o)
	c.Notice(engine.Notice{Text: "waiting: " + err.Error()})
}
