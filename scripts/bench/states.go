//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"
)

// These functions return databases of orders in the states that real databases get into. The databases are cached, so a
// row that writes must work on a copy.

// fresh returns a database right after an import.
func (b *bench) fresh(k *binary) string {
	k = b.maker(k)
	return b.cached(k.hash+"-fresh.kv", func(path string) {
		b.do(k.command(path, "import", "--key", "id", b.ordersJSON()))
	})
}

// scriptSets is the length of the script that scripted runs. Its commits take just under 4 MiB, the size at which a
// writer always moves the log to a table.
const scriptSets = 48_000

// scripted returns a database after a long script.
func (b *bench) scripted(k *binary) string {
	k = b.maker(k)
	return b.cached(k.hash+"-scripted.kv", func(path string) {
		script := b.file("jobs.kvsh", "", scriptSets, func(w io.Writer, i int) { fmt.Fprintf(w, "set job:%05d done\n", i) })
		b.copyTo(path, b.fresh(k))
		b.runScript(k, path, script)
	})
}

// runScript runs a script that only prepares a state, and so need not wait for the disk.
func (b *bench) runScript(k *binary, path, script string) {
	b.do(k.command(path, "config", "fsync", "never"), k.command(path).reading(script), k.command(path, "config", "fsync", "always"))
}

// snapshot returns a snapshot of the fresh database.
func (b *bench) snapshot(k *binary) string {
	k = b.maker(k)
	return b.cached(k.hash+"-orders.kvs", func(path string) { b.do(k.command(b.fresh(k), "snapshot", "save", path)) })
}

// restored returns a database right after a restore.
func (b *bench) restored(k *binary) string {
	k = b.maker(k)
	return b.cached(k.hash+"-restored.kv", func(path string) { b.do(k.command(path, "restore", b.snapshot(k))) })
}

// served returns the path of the database that busyServer serves.
func (b *bench) served(k *binary) string {
	b.fresh(k)
	return b.temp(k.hash + ".kv")
}

// busyServer returns a load for row.beside. It serves a copy of the fresh database to clients that each set 100-byte
// values as fast as they can.
func (b *bench) busyServer(clients int) func(*binary) (stop func() error) {
	return func(k *binary) func() error {
		path := b.copyTo(b.served(k), b.fresh(k))
		b.must(remove(path + ".sock"))
		stopServer := b.listen(path+".sock", k.command(path, "serve").args...)
		stopClients := b.background("redis-benchmark", "-s", path+".sock", "-t", "set", "-c", strconv.Itoa(clients),
			"-r", "1000000", "-d", "100", "-n", "1000000000", "-q")
		time.Sleep(b.budget / 3) // let the log fill
		return func() error { return errors.Join(stopClients(), stopServer()) }
	}
}

// cold returns a job that first drops a database from the page cache.
func cold(path string, j job) job {
	return func(round int) (sample, error) {
		if err := evict(path); err != nil {
			return sample{}, err
		}
		return j(round)
	}
}
