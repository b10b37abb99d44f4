package doctest

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// The cron line of the README saves a backup that can be read, and gives cron nothing to mail.
func TestQuickStartCronLine(t *testing.T) {
	job := regexp.MustCompile("```crontab\n(?:\\S+ ){5}(.*)").FindStringSubmatch(readPage(t, "README.md").source)
	if job == nil {
		t.Fatal("README.md has no cron line")
	}
	build(t, buildKvsh)
	script := `mkdir -p .local/bin backups; ln -s "$0" .local/bin/kvsh; "$0" -q app.kv set k saved; ` + job[1] + `; "$0" backups/*.kvs get k`
	sh := exec.Command("/bin/sh", "-ec", script, filepath.Join(binDir, "kvsh"))
	sh.Dir = t.TempDir()
	sh.Env = []string{"HOME=" + sh.Dir, "PATH=/usr/bin:/bin"}
	if out, err := sh.CombinedOutput(); err != nil || string(out) != "saved" {
		t.Errorf("the job and a read of its backup print %q, %v, want %q", out, err, "saved")
	}
}
