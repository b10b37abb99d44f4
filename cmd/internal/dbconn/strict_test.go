package dbconn

import (
	"errors"
	"os"
	"testing"

	"kvsh/engine"
)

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
