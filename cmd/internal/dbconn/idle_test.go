package dbconn

import (
	"testing"
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
)

// connectWithLongTail returns a connection whose commits have left a long tail in the log.
func connectWithLongTail(t *testing.T) *testConn {
	c := connect(t)
	c.wait = time.Hour
	for range 1100 {
		c.must(writers["Update"](c))
	}
	return c
}

// flushes calls FlushIfIdle, and reports whether the log has been flushed.
func (c *testConn) flushes(isIdle bool) bool {
	c.FlushIfIdle(c.ctx, func() bool { return isIdle })
	man, err := manifest.Read(vfs.At(vfs.OS, c.path))
	c.must(err)
	return man.Flushed.Rev > 0
}

func TestWaitInTransactionFlushesNothing(t *testing.T) {
	c := connectWithLongTail(t)
	c.must(c.Begin(c.ctx, UntilCommit))
	if c.flushes(true) {
		t.Error("the log was flushed in a transaction")
	}
	c.EndTx()
	if !c.flushes(true) {
		t.Error("the log was not flushed after the transaction")
	}
}

func TestBusyScriptFlushesNothing(t *testing.T) {
	if connectWithLongTail(t).flushes(false) {
		t.Error("the log was flushed while input was waiting")
	}
}

func TestIdleFlushYieldsToAWriter(t *testing.T) {
	c := connectWithLongTail(t)
	unlock, err := manifest.LockWriters(c.ctx, vfs.At(vfs.OS, c.path), time.Minute)
	c.must(err)
	hang := time.AfterFunc(time.Minute, unlock)
	if c.flushes(true) || !hang.Stop() {
		t.Fatal("the flush has waited for the other writer")
	}

	unlock()
	c.idle.restUntil = time.Time{}
	if c.flushes(true) {
		t.Error("the files have changed without a commit")
	}
	c.must(writers["Update"](c))
	if !c.flushes(true) {
		t.Error("the log was not flushed after the next commit")
	}
}

func TestIdleFlushesRest(t *testing.T) {
	c := connectWithLongTail(t)
	c.idle.addFlush(time.Now(), time.Minute)
	if c.flushes(true) {
		t.Error("the log was flushed right after a slow flush")
	}

	c.must(writers["Update"](c))
	c.idle.restUntil = time.Time{}
	c.idle.addFlush(time.Now(), maxSavedRest/restFactor)
	if !c.flushes(true) {
		t.Error("the log was not flushed after a single quick flush")
	}
}
