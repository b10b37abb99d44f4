package acceptance

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/local"
)

// A crashSite is the database a.kv in a new working directory. Its methods leave the files as a
// crash or a bad disk would, and show what a user sees afterward.
type crashSite struct{ t *testing.T }

const crashedDB = "a.kv"

// newCrashSite returns a database with one transaction, which has set the key "first".
func newCrashSite(t *testing.T) crashSite {
	t.Chdir(t.TempDir())
	succeed(t, crashedDB, "set", "first", "1")
	return crashSite{t}
}

func (c crashSite) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c crashSite) read(name string) []byte {
	c.t.Helper()
	data, err := os.ReadFile(filepath.Join(crashedDB, name))
	c.must(err)
	return data
}

func (c crashSite) write(name string, data []byte) {
	c.t.Helper()
	c.must(os.WriteFile(filepath.Join(crashedDB, name), data, 0o600))
}

// files returns the paths of the files in a folder of the database, in the order of their names.
func (c crashSite) files(folder string) (paths []string) {
	entries, _ := os.ReadDir(filepath.Join(crashedDB, folder)) // The folder may not exist yet.
	for _, e := range entries {
		paths = append(paths, folder+"/"+e.Name())
	}
	return paths
}

func (c crashSite) newestSegment() string {
	segments := c.files(log.Dir)
	return segments[len(segments)-1]
}

// commit runs transactions with one fsync, as a script does. It returns MARK as it was just before
// their commit.
func (c crashSite) commit(transactions ...func(engine.Tx) error) (mark []byte) {
	c.t.Helper()
	db, err := local.Open(crashedDB, local.Options{Author: "app"})
	c.must(err)
	c.must(db.UpdateGroup(c.t.Context(), func(g *local.Group) {
		mark = c.read(log.MarkFile)
		for _, transaction := range transactions {
			_, err := g.Update(c.t.Context(), transaction)
			c.must(err)
		}
	}))
	c.must(db.Close())
	return mark
}

// killDuring is like commit, but the writer is killed before it acknowledges the transactions. They
// must be too few to cause a flush.
func (c crashSite) killDuring(transactions ...func(engine.Tx) error) {
	c.t.Helper()
	c.write(log.MarkFile, c.commit(transactions...))

	// No process starts within a millisecond. A commit that did could repeat one of the stamps.
	time.Sleep(time.Millisecond)
}

// orderTransactions returns a transaction for each key from order:FIRST to order:LAST, which gives
// it a value of size bytes.
func orderTransactions(first, last, size int) (transactions []func(engine.Tx) error) {
	for n := first; n <= last; n++ {
		transactions = append(transactions, func(tx engine.Tx) error {
			return tx.Set(fmt.Sprint("order:", n), bytes.Repeat([]byte("v"), size))
		})
	}
	return transactions
}

func (c crashSite) commitOrders(first, last, size int) {
	c.t.Helper()
	c.commit(orderTransactions(first, last, size)...)
}

// kill leaves the files of a script that was killed while it was committing some orders.
func (c crashSite) kill(first, last, size int) {
	c.t.Helper()
	c.killDuring(orderTransactions(first, last, size)...)
}

// cutLog removes the last bytes of the newest segment, as far as it has them.
func (c crashSite) cutLog(size int) {
	data := c.read(c.newestSegment())
	c.write(c.newestSegment(), data[:max(len(data)-size, 0)])
}

func (c crashSite) appendToLog(data []byte) {
	c.write(c.newestSegment(), append(c.read(c.newestSegment()), data...))
}

// zero overwrites a part of a file with zeros.
func (c crashSite) zero(name string, offset, size int) {
	data := c.read(name)
	clear(data[offset : offset+size])
	c.write(name, data)
	c.must(destroyParityOf(filepath.Join(crashedDB, name)))
}

// restart makes MARK name an earlier start of the machine.
func (c crashSite) restart() {
	mark, reason := log.DecodeMark(c.read(log.MarkFile))
	if reason != "" {
		c.t.Fatal(reason)
	}
	mark.Boot[0]++
	encoded := mark.Encode()
	c.write(log.MarkFile, encoded[:])
}

// screen returns all that a line prints on a terminal of 80 columns, without a pager.
func (c crashSite) screen(line string) string {
	var screen sharedOutput
	cmd.Run(c.t.Context(), append([]string{crashedDB}, strings.Fields(line)...), terminal.Streams{
		In: strings.NewReader(""), Out: &screen, Err: &screen, LookupEnv: noVariables,
		OutTerminal: true, Width: func() int { return screenColumns },
	})
	return screen.String()
}

// piped runs a line whose output is not a terminal.
func (c crashSite) piped(line string) (code int, out, errs string) {
	return invoke(c.t, "", append([]string{crashedDB}, strings.Fields(line)...)...)
}
