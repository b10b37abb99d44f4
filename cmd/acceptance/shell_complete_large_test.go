package acceptance

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"kvsh/repl/screentest"
	"kvsh/scripts/testenv"
)

// Tab finds what there is among many keys. The row "tab" of scripts/bench measures how long it takes.
func TestShellTabAmongManyKeys(t *testing.T) {
	p := shellProcess(t)
	importTabKeys(t, p.Args[1], testenv.SizeFor(t, 20_000, 200_000))
	term := screentest.Start(t, 60, 24, p)
	term.WaitLine("t.kv> |")
	for _, c := range []struct {
		name, line string
		shown      func(screentest.Screen) bool
	}{
		{"the first Tab", "get ", hasMenu},
		{"a nested level", "get space042:", hasMenu},
		{"the items", "get space042:user042:item:", hasMenu},
		{"one candidate", "get space042:user042:it", func(s screentest.Screen) bool { return strings.HasSuffix(s.Line(), ":item:") }},
		{"nothing", "get space042:none", hasMenu}, // a message, at the same place
	} {
		term.Type("\x15" + c.line)
		term.WaitLine("t.kv> " + c.line + "|")
		term.Type("\t")
		term.Wait(c.name, c.shown)
		term.Type("\x07")
		term.Wait("no menu", func(s screentest.Screen) bool { return !hasMenu(s) })
	}
}

// importTabKeys makes a database whose keys have three levels: a hundred spaces
// of a hundred users each, who share the items equally.
func importTabKeys(t *testing.T, db string, keys int) {
	t.Helper()
	p := exec.Command("kvsh", db, "import", "--format", "tsv", "-q")
	p.Stderr = os.Stderr
	in, err := p.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	out := bufio.NewWriterSize(in, 1<<20)
	const spaces, users = 100, 100
	for i := range keys {
		space, user, item := i%spaces, i/spaces%users, i/(spaces*users)
		fmt.Fprintf(out, "space%03d:user%03d:item:%06d\tvalue %d\n", space, user, item, i)
	}
	if err := out.Flush(); err != nil {
		t.Fatal(err)
	}
	in.Close()
	if err := p.Wait(); err != nil {
		t.Fatal(err)
	}
}
