package backup_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine/local"
)

// An ACL for one reader shows its mask in the group bits. That must not let the group read new files and folders.
func TestACLDoesNotOpenToGroup(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.kv")
	newDatabase(t, path)
	if out, err := exec.Command("setfacl", "-R", "-m", "u:65534:rX", path).CombinedOutput(); err != nil {
		t.Skipf("setfacl: %v: %s", err, out)
	}
	if err := local.Forget(t.Context(), path, "", []string{"k"}, local.Options{}); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("getfacl", "-R", path).Output()
	if err != nil || strings.Contains(string(out), "\ngroup::r") {
		t.Errorf("getfacl after Forget = %s, %v, want no access for the group", out, err)
	}
}
