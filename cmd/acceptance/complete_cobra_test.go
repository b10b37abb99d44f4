package acceptance

import (
	"os/exec"
	"strings"
	"testing"

	"kvsh/scripts/testenv"

	"github.com/spf13/cobra"
)

// enterCompletionDir changes to a directory with the database t.kv.
func enterCompletionDir(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("KVSH_TAB_TIME", "1h")
	mset := []string{"t.kv", "-q", "mset", "--"}
	for _, key := range []string{"pet:1", "pet:2", "a b", "-x=1", "town", "to\tx", "to\nx", "to\rx", "to\xff"} {
		mset = append(mset, key, "plum")
	}
	kvshOutput(t, mset...)
}

func TestCobraProtocol(t *testing.T) {
	enterCompletionDir(t)
	for line, want := range map[string]string{
		"__complete t.kv del":               "del\tDelete keys\n:4\n",
		"__completeNoDesc t.kv del":         "del\n:4\n",
		"__completeNoDesc t.kv get p":       "pet:\n:6\n",
		"__complete -d t.kv get pet:":       "pet:1\npet:2\n:4\n",
		"__complete t.kv get a":             "a b\n:4\n",
		"__complete t.kv get to":            "town\n:4\n",
		"__complete t.kv list --mode=mark":  "markdown\n:4\n",
		"__complete t.kv list --prefix=-x=": "-x=1\n:4\n",
		"__complete t.kv list --prefix -x=": "-x=1\n:4\n",
		"__complete t.kv get -- -x=":        "-x=1\n:4\n",
		"__complete t.kv import ":           ":0\n",
		"__complete t.kv restore ~/":        ":0\n",
		"__complete none.kv get ":           ":4\n",
	} {
		got, _ := atTerminal(t, 80, map[string]string{"KVSH_TAB_TIME": "1h"}, strings.Split(line, " ")...)
		if got != want {
			t.Errorf("%s = %q, want %q", line, got, want)
		}
	}
}

func TestCobraBashScript(t *testing.T) {
	testenv.Need(t, "bash")
	enterCompletionDir(t)
	var script strings.Builder
	if err := (&cobra.Command{Use: "kvsh"}).GenBashCompletionV2(&script, true); err != nil {
		t.Fatal(err)
	}
	// The first function stands in for the package bash-completion, which only splits the line.
	script.WriteString(`
_init_completion() { words=("${typed[@]}"); cword=$((${#words[@]} - 1)); cur=${words[cword]}; }
typed=(kvsh t.kv "$@")
COMP_WORDBREAKS=' =:'
__start_kvsh
printf %s "${COMPREPLY[*]}"`)
	for line, want := range map[string]string{
		"snaps":            "snapshot",
		"get to":           "town",
		"get pet:":         "1 2",
		"list --pref":      "--prefix",
		"list --mode=mark": "markdown",
	} {
		args := append([]string{"-c", script.String(), "bash"}, strings.Fields(line)...)
		got, err := exec.Command("bash", args...).Output()
		if err != nil || string(got) != want {
			t.Errorf("Tab after %q = %q, %v, want %q", line, got, err, want)
		}
	}
}
