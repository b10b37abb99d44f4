package acceptance

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSetNamesTheExpiryThatItKept(t *testing.T) {
	for _, line := range []string{"set -F n k 2", "set --keep-ttl k 2"} {
		synctest.Test(t, func(t *testing.T) {
			s, _, errs := testSession(t)
			run := func(line string) {
				if err := runLine(t.Context(), s, strings.Fields(line)); err != nil {
					t.Fatalf("%s: %v", line, err)
				}
			}
			want := "already expired: " + time.Now().Add(time.Minute).Format(time.DateTime)
			run("set --ttl 1m k {}")
			run("begin")
			time.Sleep(time.Hour)
			run(line)
			run("rollback")
			if !strings.Contains(errs.String(), want) {
				t.Errorf("%s says %q, want %q", line, errs, want)
			}
		})
	}
}
