//go:build linux

package blackbox

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"kvsh/scripts/testenv"
)

// asRoot runs a shell script as root in a new mount namespace, in a directory that every user can enter, and returns what
// it prints. kvsh is on the PATH, and "nobody CMD" runs a command as that user. The script can print "skip: " and a reason.
func asRoot(t *testing.T, script string) string {
	t.Helper()
	need(t, "unshare")
	testenv.NeedFull(t, "setpriv")
	testenv.NeedRoot(t)
	testenv.ShareTempDir(t)
	dir, err := os.MkdirTemp("", "kvsh-root-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	c := exec.Command("unshare", "-m", "sh", "-c", `set -e
cd "$1"
umask 022
mkdir bin
cp "$2" bin/kvsh
chmod 755 . bin/kvsh
PATH=$1/bin:$PATH
nobody() { setpriv --reuid=65534 --regid=65534 --clear-groups "$@"; }
`+script, "sh", dir, program)
	c.Env = environment(dir)
	out, err := c.CombinedOutput()
	switch {
	case strings.HasPrefix(string(out), "unshare: ") || strings.Contains(string(out), "skip: "):
		t.Skipf("%s", out)
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// When root saves and restores another user's database, the result belongs to that user, regardless of who owns the
// parent directories.
func TestRootRestoresForTheOwner(t *testing.T) {
	out := asRoot(t, `
mkdir home var home/backups var/app.kv
mkdir -m 700 private
chown -R 65534:65534 home var/app.kv
for pair in home/app.kv:home/backups var/app.kv:private; do
	db=${pair%:*} backups=${pair#*:}
	nobody kvsh -q $db set k first
	kvsh -q $db snapshot save $backups --keep 1
	nobody kvsh $db set k good
	kvsh -q $db snapshot save $backups --keep 1
	ls $backups | wc -l
	nobody kvsh $db set k bad
	kvsh -q $db restore $backups --replace
	nobody kvsh $db list -v
	rm -r $db
	kvsh -q $db restore $backups 2>&1 | cut -d, -f1
	nobody kvsh $db incr n
	find $db $backups/* ! -user 65534
done
kvsh -q restore private --to own.kv
find own.kv ! -user 0
chown 0 home/backups/*
nobody kvsh home/app.kv restore home/backups --replace 2>/dev/null || echo $?
`)
	if want := "1\nk\tgood\n1\n1\nk\tgood\nwarning: var/app.kv now belongs to nobody\n      chown -hR 0:0 var/app.kv\n1\n3\n"; out != want {
		t.Errorf("the script printed %q, want %q", out, want)
	}
}

// exFAT has no hard links, owners or stable inode numbers. The commands that replace a database work there, for any user,
// locks stay held across them, and backups are still recognized after the disk was mounted again.
func TestOnExFAT(t *testing.T) {
	need(t, "losetup", "mkfs.exfat", "mount.exfat-fuse")
	out := asRoot(t, `
truncate -s 16M stick.img
mkfs.exfat stick.img >/dev/null
mkdir stick
device=$(losetup --find --show stick.img) || { echo "skip: no loop device"; exit; }
trap 'umount -l stick; losetup -d $device' EXIT
mount.exfat-fuse $device stick >/dev/null 2>&1 || { echo "skip: no FUSE"; exit; }
nobody kvsh -q stick/a.kv mset k 1 secret opensesame
nobody kvsh -q -y stick/a.kv forget secret
grep -rl opensesame stick || echo forgotten
kvsh -q -y stick/a.kv try -- kvsh stick/a.kv set tried yes
mkdir stick/backups
kvsh -q stick/a.kv snapshot save stick/backups --keep 1
umount stick
flock $device true
mount.exfat-fuse $device stick >/dev/null 2>&1
mkdir stick/first stick/second
kvsh stick/a.kv set k 2
kvsh -q stick/a.kv snapshot save stick/backups --keep 1
ls stick/backups | wc -l
kvsh stick/a.kv lock job:1 -- sh -c '
	kvsh -q stick/a.kv restore stick/backups --replace
	kvsh -q stick/a.kv lock --wait 0s job:1 -- true || echo $?'
kvsh stick/a.kv set lost 1
printf x | dd of="$(ls stick/a.kv/log/*)" bs=1 seek=4 conv=notrunc 2>/dev/null
dd if=/dev/null of=stick/a.kv/MARK bs=1 seek=100 2>/dev/null # the parity
kvsh -q stick/a.kv repair --apply --accept-loss 1 >plan 2>&1
grep -o 'revision 6 is lost' plan
kvsh -q stick/a.kv sync --create --once stick/b.kv
kvsh stick/b.kv list -v
`)
	if want := "forgotten\n1\n5\nrevision 6 is lost\nk\t2\ntried\tyes\n"; out != want {
		t.Errorf("the script printed %q, want %q", out, want)
	}
}

// Without /proc/self/fd, as on macOS and FreeBSD, a process reaches its database only by the path. If forget has replaced
// the database, the process still ends without an error although it has commits that it has not synced itself.
func TestForgetBesideWriterWithoutProc(t *testing.T) {
	out := asRoot(t, `
boot=$(cat /proc/sys/kernel/random/boot_id)
mount -t tmpfs none /proc || { echo "skip: cannot hide /proc"; exit; }
mkdir -p /proc/sys/kernel/random
echo $boot >/proc/sys/kernel/random/boot_id
kvsh -q a.kv set secret 1
kvsh -q a.kv config fsync interval
mkfifo lines answers other
kvsh -q a.kv <other >answers &
first=$!
exec 5>other 4<answers
kvsh -q a.kv <lines >answers 5>&- &
second=$!
exec 3>lines
echo 'incr n' >&5
read answer <&4
echo 'incr n' >&3
read answer <&4
kvsh -q -y a.kv forget secret
exec 3>&- 5>&-
wait $first
wait $second
kvsh a.kv list -v
`)
	if want := "n\t2\n"; out != want {
		t.Errorf("the script printed %q, want %q", out, want)
	}
}
