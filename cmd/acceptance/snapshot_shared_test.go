package acceptance

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/testenv"
)

// In a shared directory, the private snapshots of another user do not stop a job, even if their
// database has the same name. The user's own unreadable snapshots do.
func TestSaveBesideForbiddenSnapshots(t *testing.T) {
	testenv.NeedRoot(t)
	testenv.ShareTempDir(t)
	t.Chdir(t.TempDir())
	run := func(uid uint32, wantCode int, wantSaid, script string) {
		t.Helper()
		c := exec.Command("sh", "-ec", script)
		c.Env = append(os.Environ(), "KVSH_IDENTITY=identity")
		c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
		out, err := c.CombinedOutput()
		if c.ProcessState == nil {
			t.Skipf("cannot run as user %d: %v", uid, err) // as in a user namespace
		}
		if c.ProcessState.ExitCode() != wantCode || !strings.Contains(string(out), wantSaid) {
			t.Fatalf("%s = %v, %q, want %d and %q", script, c.ProcessState, out, wantCode, wantSaid)
		}
	}
	const root, nobody = 0, 65534
	if out, err := exec.Command("cp", filepath.Join(programDir(), "kvsh"), ".").CombinedOutput(); err != nil {
		t.Fatalf("cp: %v, %s", err, out)
	}

	run(root, exit.Yes, "", `chmod 755 .. kvsh; mkdir backups other; chmod 777 . backups
		./kvsh other/a.kv -c 'mset a 1 b 2 c 3; snapshot save --encrypt-to self backups'
		chmod 600 backups/*`)
	run(nobody, exit.Yes, "", `./kvsh init a.kv; ./kvsh a.kv snapshot save backups`)
	run(nobody, exit.Yes, "", `./kvsh a.kv -c 'set a 1; snapshot save backups'`)
	run(nobody, exit.IO, "cannot tell", `chmod 0 backups/*.kvs; ./kvsh a.kv snapshot save backups`)
}
