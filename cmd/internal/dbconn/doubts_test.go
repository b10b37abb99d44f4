package dbconn

import (
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
)

var testDoubt = notice.Doubt("odd")

func isRefusal(err error) bool {
	return exit.Status(err) == exit.Refused && strings.HasSuffix(err.Error(), "odd")
}

// Each writer refuses a doubt. It prints any other held notice once, after the write.
func TestDoubtOnEveryRoute(t *testing.T) {
	check := func(writer string, write func(*testConn, notice.Notice) error) {
		for name, r := range routes {
			for _, n := range []notice.Notice{notice.Warning("odd"), testDoubt} {
				if r.wantErr != nil {
					continue
				}
				c := connect(t, "new", "old")
				err := r.run(c, func(c *testConn) error { return write(c, n) })
				switch {
				case !r.supports(writer):
				case n.IsDoubt && (!isRefusal(err) || c.onDisk() != "old" || c.told != nil):
					t.Errorf("%s, %s: error = %v, k = %q, told %q; want only a refusal", writer, name, err, c.onDisk(), c.told)
				case !n.IsDoubt && (err != nil || len(c.told) != 1):
					t.Errorf("%s, %s: error = %v, told %q; want only the warning", writer, name, err, c.told)
				}
			}
		}
	}

	for writer, write := range writers {
		check(writer, func(c *testConn, n notice.Notice) error {
			c.Hold(n)
			return write(c)
		})
	}
	check("Update", func(c *testConn, n notice.Notice) error {
		_, err := c.Update(c.ctx, func(tx engine.Tx) error {
			defer c.Hold(n)
			return setNew(tx)
		})
		return err
	})
}

func TestDoubtStopsCommit(t *testing.T) {
	c := connect(t, "old")
	c.must(c.Begin(c.ctx, UntilCommit))
	c.must(c.EndCommand(writers["Update"](c)))
	c.Hold(testDoubt)
	if _, err := c.Commit(c.ctx); !isRefusal(err) || c.onDisk() != "old" {
		t.Errorf("Commit() = %v, k = %q; want a refusal", err, c.onDisk())
	}
}

// A server runs a transaction again after a conflict. Only the last attempt counts.
func TestDoubtOfEarlierAttemptIsDropped(t *testing.T) {
	c := connect(t, "old")
	c.Hold(notice.Note("about the line"))
	attempts := 0
	write := writeFunc{heldBefore: 1, fn: func(engine.Tx) error {
		attempts++
		n := testDoubt
		n.IsDoubt = attempts == 1
		c.Hold(n)
		return nil
	}}
	first, second := c.attempt(c.ctx, write, nil), c.attempt(c.ctx, write, nil)
	c.release(WriteResult{})
	if want := []string{"about the line", "odd"}; !isRefusal(first) || second != nil || !slices.Equal(c.told, want) {
		t.Errorf("attempts = %v, %v, told %q; want a refusal, nil, and %q", first, second, c.told, want)
	}
}

func TestEndCommand(t *testing.T) {
	c := connect(t, "old")
	for result, wantRefusal := range map[error]bool{nil: true, exit.ErrNo: true, engine.ErrDamaged: false} {
		c.Hold(testDoubt)
		if err := c.EndCommand(result); isRefusal(err) != wantRefusal {
			t.Errorf("EndCommand(%v) = %v, want a refusal: %t", result, err, wantRefusal)
		}
		if err := c.EndCommand(nil); err != nil {
			t.Errorf("the next command ends with %v", err)
		}
	}

	c.must(writers["Update"](c))
	c.Hold(testDoubt)
	if err := c.EndCommand(nil); err != nil {
		t.Errorf("EndCommand(nil) after a write = %v, want nil", err)
	}
}

// A check whose read has failed stops a write, and replaces any result that it may have misled.
func TestFailCheck(t *testing.T) {
	c := connect(t, "old")
	for _, result := range []error{nil, exit.ErrNo, exit.Usagef("wrong"), exit.Refusedf("odd")} {
		c.FailCheck(engine.ErrUnavailable)
		if err := c.EndCommand(result); exit.Status(err) != exit.IO {
			t.Errorf("EndCommand(%v) = %v, want the error of the read", result, err)
		}
	}

	c.FailCheck(engine.ErrDamaged)
	if err := c.EndCommand(writers["Update"](c)); exit.Status(err) != exit.Damaged || c.onDisk() != "old" {
		t.Errorf("Update() = %v, k = %q; want the damage, and no write", err, c.onDisk())
	}

	c.FailCheck(engine.ErrNotFound)
	c.FailCheck(engine.ErrNoDatabase)
	if err := c.EndCommand(nil); err != nil {
		t.Errorf("EndCommand(nil) after a missing key and database = %v, want nil", err)
	}
}
