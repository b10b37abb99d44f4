//go:build linux

package blackbox

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// bindMount mounts a database, and replaces it with the command in its arguments while a reader and
// a writer have the mount open. It prints what each later use of the mount says and returns.
const bindMount = `
cd "$1"; shift
"$KVSH" -q "my db.kv" -c 'set n 1; snapshot save good.kvs; set n 2; set other 3' || exit
mkdir data
mount --bind "my db.kv" data || { echo "no bind mount"; exit 0; }

mkfifo to-reader from-reader to-writer from-writer
"$KVSH" -q ./data < to-reader > from-reader 2>&1 & reader=$!
exec 3> to-reader 4< from-reader
"$KVSH" -q ./data < to-writer > from-writer 2>&1 3>&- & writer=$!
exec 5> to-writer 6< from-writer
echo 'count' >&3; read answer <&4
echo 'incr n' >&5; read answer <&6

if [ "$1" = repair ]; then
	printf damage | dd of="my db.kv/log/00000000000000000001" bs=1 seek=20 conv=notrunc 2> /dev/null
fi
"$KVSH" -q "my db.kv" "$@" > replaced 2>&1 || { cat replaced; exit 1; }

echo 'get n' >&3; exec 3>&-; cat <&4; wait $reader; echo "status $?"
echo 'set n 4' >&5; exec 5>&-; cat <&6; wait $writer; echo "status $?"
for command in 'get n' 'get missing --default 0' 'set n 4' 'set n 4 --dry-run' check 'snapshot save stale.kvs'; do
	"$KVSH" -q ./data $command 2>&1; echo "status $?"
done

[ "$1" = restore ] || exit 0
mv "my db.kv" restored.kv
mv "my db"-old-*.kv "my db.kv"
echo "moved back: $("$KVSH" -q ./data incr n)"
`

// A bind mount follows the old database when it is replaced. Reads and writes through the mount
// fail, also in a running process, until the directory is moved back.
func TestBindMountAfterReplacement(t *testing.T) {
	need(t, "unshare", "mount", "mkfifo", "dd")
	const refusals = `^(kvsh: .*; restart the container, or mount the database again\nstatus 3\n){8}`
	for command, rest := range map[string]string{
		"restore -y --replace good.kvs":  "moved back: 4\n",
		"forget -y other":                "",
		"repair --apply --from good.kvs": "",
	} {
		args := []string{"--mount"}
		if os.Getuid() != 0 {
			args = append(args, "--map-root-user")
		}
		dir := t.TempDir()
		c := exec.Command("unshare", slices.Concat(args, []string{"sh", "-c", bindMount, "sh", dir}, strings.Fields(command))...)
		c.Env = append(environment(dir), "KVSH="+program)
		out, err := c.CombinedOutput()
		switch {
		case strings.HasPrefix(string(out), "unshare: ") || strings.Contains(string(out), "no bind mount"):
			t.Skipf("no mounts here: %s", out)
		case err != nil:
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		if want := regexp.MustCompile(refusals + rest + "$"); !want.Match(out) {
			t.Errorf("after %s, output = %q, want %q", command, out, want)
		}
	}
}
