package acceptance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/scripts/search"
)

var (
	// printedForSh matches a command that a notice prints outside the interactive shell.
	printedForSh = regexp.MustCompile(`(?m)^ {6}(kvsh .*)$`)

	// printedInText matches the commands that the text of log names.
	printedInText = regexp.MustCompile(`see "(log [^"]*)"|more: (log .*) shows all`)
)

// printedCommands returns the commands that the ways of looking at a database print, as lines for sh.
func (c crashSite) printedCommands() (commands []string) {
	for _, line := range []string{"check", "log -n 3", "log --oneline -n 3", "log --uncommitted", "log --uncommitted --oneline -n 10"} {
		screen := c.screen(line)
		for _, match := range printedForSh.FindAllStringSubmatch(screen, -1) {
			commands = append(commands, match[1])
		}
		for _, match := range printedInText.FindAllStringSubmatch(screen, -1) {
			commands = append(commands, "kvsh "+crashedDB+" "+match[1]+match[2])
		}
	}

	s, out, errs := promptSession(c.t)
	_, greeting := prompted(c.t, s, out, errs, ".open "+crashedDB)
	for _, match := range regexp.MustCompile(`(?m)^ {6}(.*)$`).FindAllStringSubmatch(greeting, -1) {
		commands = append(commands, "kvsh "+crashedDB+" "+match[1])
	}

	var distinct []string
	for _, command := range commands {
		if !slices.Contains(distinct, command) {
			distinct = append(distinct, command)
		}
	}
	return distinct
}

// runInSh runs a printed command in a directory, and returns the commands that it prints in turn.
func (c crashSite) runInSh(dir, command string, wantCode int) (printed []string) {
	c.t.Helper()
	var errs strings.Builder
	sh := exec.Command("sh", "-c", command)
	sh.Dir, sh.Stderr = dir, &errs
	if code := exitStatus(sh.Run()); code != wantCode {
		c.t.Fatalf("%s = %d, want %d: %s", command, code, wantCode, errs.String())
	}
	for _, match := range printedForSh.FindAllStringSubmatch(errs.String(), -1) {
		printed = append(printed, match[1])
	}
	return printed
}

// followAdvice runs printed commands on a copy of the database. It first saves all the scripts that
// they offer, and then applies those. It returns the number of orders that the copy has in the end.
func (c crashSite) followAdvice(commands []string, writesFirst bool) (orders string) {
	c.t.Helper()
	dir := c.t.TempDir()
	db := filepath.Join(dir, crashedDB)
	c.must(os.CopyFS(db, os.DirFS(crashedDB)))
	if writesFirst {
		succeed(c.t, db, "set", "restarted", "1")
	}

	var applying []string
	for _, command := range commands {
		printed := c.runInSh(dir, command, exit.Yes)
		if strings.Contains(command, " > ") {
			applying = append(applying, printed...)
		}
	}
	for _, command := range applying {
		words := strings.Fields(command)
		script, err := os.ReadFile(filepath.Join(dir, words[len(words)-1]))
		c.must(err)

		// A script that ends in an incomplete transaction refuses to apply that one, as kvsh has said.
		wantCode := exit.Yes
		if !strings.HasSuffix(string(script), "\ncommit\n") {
			wantCode = exit.Usage
		}
		c.runInSh(dir, command, wantCode)
	}
	return strings.TrimSpace(succeed(c.t, db, "count", "--prefix", "order:"))
}

// After one kill or two, each command that log, check or the greeting prints works, both before and
// after the next write. Together they bring back every complete transaction that was cut off.
//
// The one exception is a script that ends in an incomplete transaction. It exits with 2 until the
// user has completed it.
func TestLawAdviceAfterKillWorks(t *testing.T) {
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		c := newCrashSite(t)
		orders, complete := 0, 0
		for range 1 + r.IntN(2) {
			if r.IntN(2) == 0 {
				c.piped("set between 1")
			}
			// With large values, the append continues in new segments.
			count, size := 1+r.IntN(20), []int{10, 20_000}[r.IntN(2)]
			c.kill(orders+1, orders+count, size)
			orders, complete = orders+count, complete+count

			hasRecord := len(c.read(c.newestSegment())) > 0
			if hasRecord && r.IntN(3) == 0 {
				c.cutLog(1 + r.IntN(size)) // The kill came during the append.
				complete--
			}
		}

		commands := c.printedCommands()
		if len(commands) == 0 {
			t.Fatal("no command is printed")
		}
		for _, writesFirst := range []bool{false, true} {
			if got := c.followAdvice(commands, writesFirst); got != fmt.Sprint(complete) {
				t.Fatalf("after %q, with a write first: %t, there are %s orders, want %d", commands, writesFirst, got, complete)
			}
		}
	})
}

// The name of a segment finds the last tail that was cut from it, and no earlier one.
func TestSegmentNameFindsItsLastTail(t *testing.T) {
	c := newCrashSite(t)
	for order := range 12 { // The offsets in the names of the files then sort in another order.
		c.kill(order, order, 100)
		c.commitOrders(100, 100, 100)
	}
	segment := c.newestSegment()
	for _, name := range []string{segment, filepath.Base(segment), filepath.Join(crashedDB, segment)} {
		c.wantStdout("log --uncommitted --oneline "+name, `\A.*\torder:11\n\z`)
	}

	c.kill(12, 12, 100)
	c.wantStdout("log --uncommitted --oneline "+segment, `\A.*\torder:12\n\z`)
}

// A file without a readable change gets no command, but it still makes -m kvsh ask for a name.
func TestRedoCommandNamesItsFileBesideJunk(t *testing.T) {
	c := newCrashSite(t)
	c.appendToLog([]byte("not a record"))
	c.kill(1, 3, 3)
	if got := c.followAdvice(c.printedCommands(), true); got != "3" {
		t.Errorf("the printed commands bring back %s orders, want 3", got)
	}
}

// All scripts are saved before the first one runs, so none can know which keys will exist by its turn.
func TestRedoOfSeveralFilesKeepsDeletes(t *testing.T) {
	c := newCrashSite(t)
	c.piped("set order:1 old")
	deletes := func(key string) func(engine.Tx) error {
		return func(tx engine.Tx) error { return tx.Delete(key) }
	}

	// The append continues in a second segment, which deletes a key that the first one has set.
	fillsSegment := orderTransactions(2, 2, log.SegmentSize)[0]
	c.killDuring(fillsSegment, deletes("order:2"), deletes("order:1"))

	// The job runs again, and is killed after it has repeated one of the deletes.
	c.killDuring(deletes("order:1"), orderTransactions(3, 3, 1)[0])

	if got := c.followAdvice(c.printedCommands(), false); got != "1" {
		t.Errorf("the printed commands leave %s orders, want only order:3", got)
	}
}
