package dbconn

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/engine"
)

var testDoubt = notice.Warning("odd").AsDoubt()

func isRefusal(err error) bool {
	return exit.Status(err) == exit.Refused && strings.Contains(err.Error(), "strict mode: odd")
}

// Each writer refuses a doubt in strict mode, and otherwise prints it once, after the write.
func TestDoubtOnEveryRoute(t *testing.T) {
	check := func(writer string, write func(*testConn) error) {
		for name, r := range routes {
			for _, isStrict := range []bool{false, true} {
				if r.wantErr != nil {
					continue
				}
				c := connect(t, "new", "old")
				r.options.Strict = isStrict
				err := r.run(c, write)
				switch {
				case !r.supports(writer):
				case isStrict && (!isRefusal(err) || c.onDisk() != "old" || c.told != nil):
					t.Errorf("%s, %s: error = %v, k = %q, told %q; want only a refusal", writer, name, err, c.onDisk(), c.told)
				case !isStrict && (err != nil || len(c.told) != 1):
					t.Errorf("%s, %s: error = %v, told %q; want only the warning", writer, name, err, c.told)
				}
			}
		}
	}

	for writer, write := range writers {
		check(writer, func(c *testConn) error {
			c.Hold(testDoubt)
			return write(c)
		})
	}
	check("Update", func(c *testConn) error {
		_, err := c.Update(c.ctx, func(tx engine.Tx) error {
			defer c.Hold(testDoubt)
			return setNew(tx)
		})
		return err
	})
}

func TestDoubtStopsCommit(t *testing.T) {
	c := connect(t, "old")
	c.must(c.Begin(c.ctx, UntilCommit))
	c.must(c.EndCommand(writers["Update"](c)))
	c.Strict = true
	c.Hold(testDoubt)
	if _, err := c.Commit(c.ctx); !isRefusal(err) || c.onDisk() != "old" {
		t.Errorf("Commit() = %v, k = %q; want a refusal", err, c.onDisk())
	}
}

// A server runs a transaction again after a conflict. Only the last attempt counts.
func TestDoubtOfEarlierAttemptIsDropped(t *testing.T) {
	c := connect(t, "old")
	c.Strict = true
	c.Hold(notice.Note("about the line"))
	attempts := 0
	write := writeFunc{heldBefore: 1, fn: func(engine.Tx) error {
		attempts++
		c.Hold(testDoubt.DoubtIf(attempts == 1))
		return nil
	}}
	first, second := c.attempt(c.ctx, write, nil), c.attempt(c.ctx, write, nil)
	c.release(WriteResult{})
	if want := []string{"about the line", "warning: odd"}; !isRefusal(first) || second != nil || !slices.Equal(c.told, want) {
		t.Errorf("attempts = %v, %v, told %q; want a refusal, nil, and %q", first, second, c.told, want)
	}
}

func TestEndCommand(t *testing.T) {
	c := connect(t, "old")
	c.Strict = true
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

// Strict mode may be turned on after a transaction has begun, as by .set in an --atomic script.
func TestStrictModeCreatesNoDatabase(t *testing.T) {
	for _, writer := range []string{"Update", "Load"} {
		for name, r := range routes {
			if r.wantErr != nil || r.isGrouped || r.isLocked {
				continue
			}
			c := connect(t)
			c.path += "-missing"
			err := r.run(c, func(c *testConn) error {
				c.Strict = true
				return writers[writer](c)
			})
			if _, statErr := os.Stat(c.path); !errors.Is(err, engine.ErrNoDatabase) || statErr == nil {
				t.Errorf("%s, %s: error = %v, created: %t; want no database", writer, name, err, statErr == nil)
			}
		}
	}
}
