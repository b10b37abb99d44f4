package doctest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// backupJob matches a crontab line that saves a snapshot. Its group is the command.
var backupJob = regexp.MustCompile(`(?m)^(?:[\d*/]+ +){5}(.* snapshot save .*)`)

// The cron line of the README saves a backup to another disk, and gives cron nothing to mail. The backup has the history.
func TestQuickStartCronLine(t *testing.T) {
	job := backupJob.FindStringSubmatch(readPage(t, "README.md").source)
	if job == nil {
		t.Fatal("README.md has no cron line")
	}
	if !strings.Contains(job[1], " /mnt/") {
		t.Fatalf("the job %q does not save to another disk", job[1])
	}
	build(t, buildKvsh)
	script := `mkdir -p .local/bin mnt/disk/backups; ln -s "$0" .local/bin/kvsh; "$0" -q app.kv -c 'set k old; set k saved'; ` +
		strings.ReplaceAll(job[1], " /mnt/", " mnt/") +
		`; mv app.kv lost.kv; "$0" -q app.kv restore mnt/disk/backups; "$0" app.kv get k; "$0" app.kv get --at 1 k`
	sh := exec.Command("/bin/sh", "-ec", script, filepath.Join(binDir, "kvsh"))
	sh.Dir = t.TempDir()
	sh.Env = []string{"HOME=" + sh.Dir, "PATH=/usr/bin:/bin"}
	if out, err := sh.CombinedOutput(); err != nil || string(out) != "savedold" {
		t.Errorf("the job and two reads of the restored database print %q, %v, want %q", out, err, "savedold")
	}
}

// A reader finds the same backup job on every page.
func TestOneCronLine(t *testing.T) {
	want := backupJob.FindString(readPage(t, "README.md").source)
	for _, path := range repositoryFiles(t, ".md") {
		for _, got := range backupJob.FindAllString(readPage(t, path).source, -1) {
			if got != want {
				t.Errorf("%s has the job %q, want the README's, %q", path, got, want)
			}
		}
	}
}

// Neither cron nor systemd searches ~/.local/bin, where the README installs kvsh.
func TestJobsNameTheInstalledProgram(t *testing.T) {
	job := regexp.MustCompile(`(?m)^ *(?:(?:[\d*/]+ +){5}|ExecStart=).*kvsh .*`)
	installed := regexp.MustCompile(`(?: \$HOME|=%h)/\.local/bin/kvsh `)
	for _, path := range repositoryFiles(t, ".md") {
		for _, line := range job.FindAllString(readPage(t, path).source, -1) {
			if !installed.MatchString(line) {
				t.Errorf("%s has the job %q, want it to run kvsh from ~/.local/bin", path, line)
			}
		}
	}
}

// The installed examples save with the flags of the README's job, and all use one directory on another disk.
func TestExampleJobsMatchCronLine(t *testing.T) {
	const dir = "/mnt/disk/notes/backups"
	save := regexp.MustCompile(`snapshot save .* `).FindString(backupJob.FindString(readPage(t, "README.md").source))
	for file, lineEnds := range map[string][]string{
		"crontab":                   {save + `"$BACKUPS"`, "BACKUPS=" + dir},
		"kvsh-backup.service":       {save + dir, "ReadWritePaths=" + dir},
		"kvsh-backup-check.service": {"snapshot verify " + dir + " --max-age 26h"},
	} {
		text, err := os.ReadFile(filepath.Join("..", "backup", file))
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range lineEnds {
			if !strings.Contains(string(text), want+"\n") {
				t.Errorf("%s has no line that ends in %q", file, want)
			}
		}
	}
}
