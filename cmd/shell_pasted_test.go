package cmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestShellRefusesShSyntax(t *testing.T) {
	dir := t.TempDir()
	db := filepath.Join(dir, "t.kv")
	term := shellIn(t, dir, "t.kv")
	do(t, term, "mset tmp 1 data precious", "OK rev 1")
	for _, line := range []string{"kvsh del tmp && kvsh get data", "del tmp || echo", "del tmp; del data 2>&1", `kvsh set a "$HOME"`} {
		term.Finish("clear\r")
		term.Finish(line + "\r")
		term.WaitText("nothing was run")
	}
	do(t, term, "kvsh set -i w < j", "      kvsh set --file j w")
	do(t, term, "get tmp | cat; set a 1", "hint: put it on a line of its own")
	do(t, term, "begin; list | xargs kvsh del", "hint: to run it anyway, name its database after kvsh")
	do(t, term, "rollback; get data | kvsh set -qi copy; kvsh get copy", "precious")
	do(t, term, "del tmp | false", "OK rev 3")

	if code, _, stderr := invoke(t, "mset x 1 && $HOME", "-d", db); code != 0 {
		t.Fatalf("&& in a script: exit status %d: %s", code, stderr)
	}
	do(t, term, "get '&&'", "$HOME")
}

func TestShellExpandsHome(t *testing.T) {
	home := t.TempDir()
	term := shellIn(t, home, "t.kv")
	do(t, term, "set ~/key ~/value; get '~/key'", "~/value")
	do(t, term, "get ~/key > ~/out; set --file ~/out a; set --file=~/out b; get b", "~/value")
	do(t, term, "export > ~/all.jsonl; del a; import ~/all.jsonl; count", "3")
	do(t, term, "kvsh ~/other.kv set dir ~/d; -d ~/other.kv get dir > ~/dir; get a", "~/value")
	if got, err := os.ReadFile(filepath.Join(home, "dir")); err != nil || strings.TrimSpace(string(got)) != home+"/d" {
		t.Errorf("a line from sh stored %q, %v, want %q", got, err, home+"/d")
	}
	do(t, term, "get a > '~/out'", "kvsh: open ~/out: no such file or directory")
	term.Finish(".open ~/other.kv\r")
	term.WaitText("1 key;")
}
