package query

import (
	"strings"
	"testing"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"

	"github.com/spf13/cobra"
)

// A worker that starts on an empty queue cannot be refused for a typo. So it must tell of one when
// the first job arrives, even if that job passes the test.
func TestMonitorTellsOfLooseTypo(t *testing.T) {
	var sel Selector
	var c cobra.Command
	sel.BindWhere(&c)
	if err := c.Flags().Set("where", "statis!=open"); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	s := session.NewSession(terminal.Streams{Out: &said, Err: &said, LookupEnv: func(string) (string, bool) { return "", false }})
	s.Settings.DB = dbpath.Memory
	monitor := sel.NewMonitor(t.Context(), s)

	job := []byte(`{"status":"open"}`)
	if _, err := s.DB.Update(t.Context(), func(tx engine.Tx) error { return tx.Set("job:1", job) }); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		monitor.Selects("job:1", job)
		monitor.Warn(t.Context())
	}
	if n := strings.Count(said.String(), `did you mean "status"?`); n != 1 {
		t.Errorf("the worker said %q, want the suggestion once", said.String())
	}
}
