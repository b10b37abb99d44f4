//go:build linux

package blackbox

import (
	"os/exec"
	"strings"
	"testing"

	"kvsh/engine/disk/table"
	"kvsh/scripts/testenv"
)

// These tests mount images of disks, in a mount namespace of their own.

// onDisk runs a shell script beside disk.img, an empty ext4 file system, and returns what it
// prints. $spare is the number of the last block, which the file system does not use.
func onDisk(t *testing.T, script string) string {
	t.Helper()
	need(t, "unshare", "mount", "losetup", "mkfs.ext4")
	testenv.NeedRoot(t)
	dir := t.TempDir()
	c := exec.Command("unshare", "-m", "sh", "-c", `set -e
cd "$1"
spare=2047
truncate -s $(((spare + 1) * 4096)) disk.img
echo $spare > bad-blocks
mkfs.ext4 -q -F -b 4096 -O ^has_journal -l bad-blocks disk.img
mkdir a b
mount -o loop disk.img a 2>&1 || { echo "no loop device"; exit 0; }
`+script, "sh", dir)
	c.Env = append(environment(dir), "KVSH="+program)
	out, err := c.CombinedOutput()
	switch {
	case strings.HasPrefix(string(out), "unshare: ") || strings.Contains(string(out), "no loop device"):
		t.Skipf("no mounts here: %s", out)
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// Ensure that an image of a live disk shows every write that was synced, mounted beside
// the disk or in its place.
func TestImageOfLiveDisk(t *testing.T) {
	out := onDisk(t, `
"$KVSH" -q a/t.kv set k 0
sync -f a
for i in 1 2 3 4 5; do "$KVSH" -q a/t.kv set k $i; done
cp disk.img copy.img
mount -o loop copy.img b
"$KVSH" b/t.kv get k
umount b
cp disk.img copy.img
umount a
mount -o loop copy.img a
"$KVSH" a/t.kv get k
`)
	if want := "55"; strings.ReplaceAll(out, "\n", "") != want {
		t.Errorf("the copies say k is %q, want 5 in both", out)
	}
}

// spoil is a shell function that makes one page of a file unreadable, and nothing else: the page
// with a given offset, or else the last one. It moves the page to the spare block, and cuts that
// block off the image, so that the loop device returns an error for it. Cutting the image where ext4
// has put the page would take other pages with it, because the blocks of a file are in no fixed order.
const spoil = `
spoil() {
	file=${1#a}
	offset=${2:-$(($(wc -c < "$1") - 1))}
	page=$((offset / 4096))
	umount a
	block=$(debugfs -R "bmap $file $page" disk.img 2> /dev/null)
	dd if=disk.img of=disk.img bs=4096 skip=$block seek=$spare count=1 conv=notrunc status=none
	debugfs -w -R "bmap $file $page $spare" disk.img > /dev/null 2>&1
	mount -o loop disk.img a
	cp disk.img whole.img
	truncate -s $((spare * 4096)) disk.img
}
says() {
	code=0
	"$KVSH" "$@" > out 2>&1 || code=$?
	echo "$code $(grep -o 'input/output error' out | head -n 1)"
}
`

// Ensure that a bad sector in a table is damage there, and that repair gets back what
// was in it.
func TestBadSectorInTable(t *testing.T) {
	need(t, "debugfs")
	out := onDisk(t, spoil+`
for i in $(seq 50); do echo "set k:$i $(head -c 3000 /dev/urandom | base64 -w 0)"; done | "$KVSH" -q a/t.kv
"$KVSH" a/t.kv compact > /dev/null 2>&1
"$KVSH" a/t.kv hash > before
footer=$(grep -aboF '`+table.FootMagic+`' a/t.kv/tables/*.kvt | head -n 1 | cut -d : -f 1)
spoil a/t.kv/tables/*.kvt $footer
says a/t.kv get k:50
says a/t.kv check
says a/t.kv repair --apply
says a/t.kv check
"$KVSH" a/t.kv hash | cmp - before
`)
	const damaged = "4 input/output error\n"
	if want := damaged + damaged + "0 \n0 \n"; out != want {
		t.Errorf("get, check, repair and check say\n%s\nwant\n%s", out, want)
	}
}

// Ensure that check reports a bad sector in the parity of a table, which no read needs.
func TestBadSectorInParity(t *testing.T) {
	need(t, "debugfs")
	out := onDisk(t, spoil+`
for i in $(seq 50); do echo "set k:$i $(head -c 3000 /dev/urandom | base64 -w 0)"; done | "$KVSH" -q a/t.kv
"$KVSH" a/t.kv compact > /dev/null 2>&1
"$KVSH" a/t.kv hash > before
spoil a/t.kv/tables/*.kvt
"$KVSH" a/t.kv hash | cmp - before
"$KVSH" a/t.kv check 2>&1
`)
	if !strings.Contains(out, "its parity is damaged") {
		t.Errorf("check says %q, want it to name the parity", out)
	}
}

// Ensure that a bad sector in the log is damage there, and that nothing is cut off: when
// it can be read again, everything is there.
func TestBadSectorInLog(t *testing.T) {
	need(t, "debugfs")
	out := onDisk(t, spoil+`
for i in $(seq 50); do echo "set k:$i $(head -c 3000 /dev/urandom | base64 -w 0)"; done | "$KVSH" -q a/t.kv
"$KVSH" a/t.kv hash > before
spoil "$(ls a/t.kv/log/* | tail -n 1)"
says a/t.kv get k:1
says a/t.kv get k:1 --at 1
says a/t.kv check
says a/t.kv set k:1 new
cat whole.img > disk.img
"$KVSH" a/t.kv hash | cmp - before
says a/t.kv check
`)
	const damaged = "4 input/output error\n"
	if want := damaged + "0 \n" + damaged + damaged + "0 \n"; out != want {
		t.Errorf("get, get --at, check and set, and check in the end, say\n%s\nwant\n%s", out, want)
	}
}
