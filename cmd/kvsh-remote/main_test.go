package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/internal/show/changes"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"

	"github.com/rogpeppe/go-internal/testscript"
)

// patientVariable makes the programs that a test starts wait for a server that stalls.
const patientVariable = "KVSH_TEST_PATIENT"

func TestMain(m *testing.M) {
	if os.Getenv(patientVariable) != "" {
		changes.ServerPatience = time.Hour
	}
	// A send in this process starts the test binary as the receiver, because its name begins with kvsh.
	isReceiver := strings.HasSuffix(os.Args[0], ".test") && len(os.Args) > 1 && os.Args[1] == "-d"
	if isReceiver {
		os.Exit(cmd.Main(os.Args[1:]))
	}
	testscript.Main(m, map[string]func(){
		"kvsh":        func() { os.Exit(cmd.Main(os.Args[1:])) },
		"kvsh-remote": main,
	})
}

// The scripts run kvsh, which replaces itself with kvsh-remote. $URL is an empty database, and $KVSH_DB too.
func TestScripts(t *testing.T) {
	for name, start := range map[string]func(t *testing.T) string{
		"redis": func(t *testing.T) string { return "redis://" + redistest.Start(t, "--appendfsync", "no").Addr() },
		"etcd":  func(t *testing.T) string { return "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts() },
	} {
		t.Run(name, func(t *testing.T) {
			server := start(t)
			testscript.Run(t, testscript.Params{
				Dir: "testdata/script",
				Setup: func(e *testscript.Env) error {
					url := server + "/" + strings.TrimPrefix(filepath.Base(e.WorkDir), "script-")
					e.Setenv("URL", url)
					e.Setenv("KVSH_DB", url)
					e.Setenv("REFUSES", fmt.Sprint("127.0.0.1:", storetest.RefusingPort(t)))
					e.Setenv("HOME", e.WorkDir)
					e.Setenv("KVSH_AUTHOR", "jo")
					return nil
				},
				Cmds:                map[string]func(*testscript.TestScript, bool, []string){"saverev": saveRev},
				RequireExplicitExec: true,
			})
		})
	}
}

// saveRev is the script command "saverev NAME OFFSET". It sets a variable to the revision that the
// last command has printed, plus the offset. After a restore, revisions depend on the time.
func saveRev(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: saverev NAME OFFSET")
	}
	rev, err := strconv.Atoi(strings.TrimSpace(ts.ReadFile("stdout")))
	ts.Check(err)
	offset, err := strconv.Atoi(args[1])
	ts.Check(err)
	ts.Setenv(args[0], strconv.Itoa(rev+offset))
}
