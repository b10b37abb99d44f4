package main

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// A follower that lags prints no erased value, although it has already downloaded the transaction.
func TestServerFollowerAfterForget(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		const n = 30
		var script strings.Builder
		// The first value does not fit into the pipe. So the follower stops within it, and lags for as long as the test waits.
		fmt.Fprintf(&script, "set a kept%0300000d\n", 0)
		for i := range n - 1 {
			fmt.Fprintf(&script, "set k%d kept\n", i)
		}
		script.WriteString("set token hunter2; set z kept\n")
		for i, line := range []string{"log -f 1..1", fmt.Sprint("watch --after 0 -n ", n+1)} {
			db := fmt.Sprint(server, "/follow", i)
			mustRunKvsh(t, script.String(), db, "--atomic")
			follower := exec.CommandContext(t.Context(), "kvsh", append([]string{db}, strings.Fields(line)...)...)
			follower.Env = append(follower.Environ(), patientVariable+"=1")
			pipe, err := follower.StdoutPipe()
			must(t, err)
			must(t, follower.Start())
			reader := bufio.NewReader(pipe)
			_, err = reader.Peek(1)
			must(t, err)
			lagged := time.After(100 * time.Millisecond) // the least lag after which a follower asks the server; more does no harm
			mustRunKvsh(t, "", db, "forget", "-y", "token")
			<-lagged
			out, err := io.ReadAll(reader)
			must(t, err)
			must(t, follower.Wait())
			if kept, erased := strings.Count(string(out), "kept"), strings.Count(string(out), "hunter2"); kept != n+1 || erased != 0 {
				t.Errorf("%q prints %d kept and %d erased values, want %d and 0", line, kept, erased, n+1)
			}
		}
	})
}
