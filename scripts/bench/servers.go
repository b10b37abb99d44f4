//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"strings"
	"sync"
	"time"
)

// A server is a Redis or an etcd that holds databases.
type server struct {
	scheme, addr string
	stop         func() error

	client string // the name of the server's own client
	// native returns the client's command for a get, mset or del of manyKeys keys.
	native func(addr, verb string) command
}

const (
	manyKeys    = 100
	serverValue = "value"
)

// wordsFor returns the words of a get, mset or del of manyKeys keys.
func wordsFor(verb string) []string {
	words := []string{verb}
	for i := range manyKeys {
		words = append(words, fmt.Sprint("key:", i))
		if verb == "mset" {
			words = append(words, serverValue)
		}
	}
	return words
}

// sameValueCount compares how many lines consist of serverValue.
func sameValueCount(lines iter.Seq[[]byte]) string {
	n := 0
	for line := range lines {
		if bytes.Equal(line, []byte(serverValue)) {
			n++
		}
	}
	return fmt.Sprint(n, " values")
}

// numbered returns a file of n lines, which format makes from their numbers.
func (b *bench) numbered(name, format string, n int) string {
	return b.file(fmt.Sprint(name, n), "", n, func(w io.Writer, i int) { fmt.Fprintf(w, format+"\n", i) })
}

func redisCLI(addr string, words ...string) command {
	return command{args: append([]string{"redis-cli", "-u", "redis://" + addr}, words...)}
}

func (b *bench) startRedis() server {
	s := server{scheme: "redis", addr: b.freeAddress(), client: "redis-cli"}
	host, port, _ := net.SplitHostPort(s.addr)
	s.stop = b.listenTCP(s.addr, "redis-server", "--bind", host, "--port", port, "--dir", b.scratch,
		"--appendonly", "yes", "--appendfsync", "always", "--save", "")
	s.native = func(addr, verb string) command {
		return redisCLI(addr, wordsFor(strings.Replace(verb, "get", "mget", 1))...)
	}
	return s
}

func (b *bench) startEtcd() server {
	s := server{scheme: "etcd", addr: b.freeAddress(), client: "etcdctl"}
	s.stop = b.listenTCP(s.addr, "etcd", "--data-dir", b.temp("etcd"), "--listen-peer-urls", "http://"+b.freeAddress(),
		"--listen-client-urls", "http://"+s.addr, "--advertise-client-urls", "http://"+s.addr)
	b.do(command{args: []string{"etcdctl", "--endpoints", s.addr, "endpoint", "health"}}) // This waits for the election.
	s.native = func(addr, verb string) command {
		line := verb + " key:%d\n"
		if verb == "mset" {
			line = "put key:%d " + serverValue + "\n"
		}
		// An empty line ends each part of a transaction: the conditions, the operations, and those for a false condition.
		input := b.file("txn-"+verb, "\n", manyKeys, func(w io.Writer, i int) {
			fmt.Fprintf(w, line, i)
			if i == manyKeys-1 {
				fmt.Fprint(w, "\n\n")
			}
		})
		return command{args: []string{"etcdctl", "--endpoints", addr, "txn"}, stdin: input}
	}
	return s
}

// onServer measures the jobs whose time depends on the distance to a server, and then stops the server.
func (b *bench) onServer(s server, rows func(*route) []row) error {
	for _, k := range b.binaries {
		b.installRemote(k)
	}
	var err error
	for _, delay := range []time.Duration{0, 30 * time.Millisecond} {
		relay, stop := b.relay(s.addr, delay)
		r := &route{b: b, server: s, relay: relay, delay: delay}
		for _, row := range rows(r) {
			row.title = fmt.Sprintf("%s at %d ms: %s", s.scheme, delay.Milliseconds(), row.title)
			if err == nil {
				err = b.measure(row)
			}
		}
		stop()
	}
	return errors.Join(err, s.stop())
}

// A route is a server at some distance.
type route struct {
	server
	b         *bench
	relay     string
	delay     time.Duration
	databases int
}

// newDatabase returns two URLs of an empty database: a direct one to prepare a row, and one through the relay to measure it.
func (r *route) newDatabase() (near, far string) {
	r.databases++
	name := fmt.Sprintf("/db%d-%d", r.delay.Milliseconds(), r.databases)
	return r.scheme + "://" + r.addr + name, r.scheme + "://" + r.relay + name
}

// fill returns a command that writes n keys in one transaction.
func (r *route) fill(k *binary, database string, n int) command {
	return k.command(database, "--atomic").reading(r.b.numbered("sets", "set key:%d "+serverValue, n))
}

func (r *route) mainRows() []row {
	return []row{r.script(), r.many("get"), r.many("mset"), r.sync()}
}

func (r *route) extraRows() []row {
	return []row{r.many("del"), r.past(), r.tab(), r.move(), r.work(1, 1), r.work(4, 1), r.work(16, 1), r.work(1, 16)}
}

func (r *route) script() row {
	script := r.b.numbered("sets", "set key:%d "+serverValue, 20)
	result := row{title: "a script of 20 sets", kvsh: func(k *binary) job {
		return func(int) (sample, error) {
			_, far := r.newDatabase()
			return k.command(far).reading(script).run()
		}
	}}
	if r.scheme == "redis" { // etcdctl runs no scripts.
		result.peers = []peer{{r.client, redisCLI(r.relay).reading(script).job}}
	}
	return result
}

// many measures a get, mset or del of manyKeys keys.
func (r *route) many(verb string) row {
	jobOf := func(near, far string, commandFor func(target, verb string) command) job {
		reset := func() {
			r.b.do(commandFor(near, "mset"))
			if verb == "mset" {
				r.b.do(commandFor(near, "del"))
			}
		}
		check := commandFor(near, "get").answering(sameValueCount)
		return r.b.writing(reset, commandFor(far, verb), check)
	}
	return row{
		title: fmt.Sprintf("`%s` of %d keys", verb, manyKeys),
		kvsh: func(k *binary) job {
			near, far := r.newDatabase()
			return jobOf(near, far, func(url, verb string) command {
				words := wordsFor(verb)
				if verb == "get" {
					words = append(words, "--default", "none")
				}
				return k.command(url, words...)
			})
		},
		peers: []peer{{r.client, func() job { return jobOf(r.addr, r.relay, r.native) }}},
	}
}

func (r *route) move() row {
	return row{title: "`mv --prefix` of 1,000 keys", kvsh: func(k *binary) job {
		return func(int) (sample, error) {
			near, far := r.newDatabase()
			r.b.do(r.fill(k, near, 1000))
			return k.command(far, "mv", "--prefix", "key:", "moved:").answering(sameLines).run()
		}
	}}
}

func (r *route) past() row {
	return row{title: "`get --at`, 300 versions ago", kvsh: func(k *binary) job {
		near, far := r.newDatabase()
		r.b.do(k.command(near).reading(r.b.numbered("versions", "set counter %d", 301)))
		return k.command(far, "get", "--at", "1", "counter").answering(sameLines).job()
	}}
}

func (r *route) sync() row {
	return row{title: "`sync --once` after 500 changes", once: true, kvsh: func(k *binary) job {
		near, far := r.newDatabase()
		local := r.b.temp("copy.kv")
		reset := func() {
			r.b.must(remove(local))
			r.b.do(r.fill(k, near, 1), k.command(local, "sync", "--once", near), r.fill(k, near, 500))
		}
		return r.b.writing(reset, k.command(local, "sync", "--once", far), k.command(local, "list").answering(sameLines))
	}}
}

func (r *route) tab() row {
	return row{title: "Tab among 40 names", kvsh: func(k *binary) job {
		near, far := r.newDatabase()
		r.b.do(r.fill(k, near, 40))
		args := []string{k.path, "__tab", "fish", "kvsh " + far + " get key:"}
		return command{args: args}.answering(sameKeys).job()
	}}
}

// work measures how many jobs of 100 ms some processes finish in a second, each with a number of slots.
func (r *route) work(processes, slots int) row {
	jobs := 8 * processes * slots
	title := fmt.Sprintf("jobs with %d × `work -j %d`", processes, slots)
	return row{title: title, unit: perSecond, once: true, kvsh: func(k *binary) job {
		near, far := r.newDatabase()
		r.b.do(r.fill(k, near, jobs))
		worker := k.command(far, "work", "-y", "-j", fmt.Sprint(slots), "key:*", "--", "sleep", "0.1")
		return func(int) (sample, error) {
			start, errs := time.Now(), make([]error, processes)
			var workers sync.WaitGroup
			for i := range errs {
				workers.Go(func() { _, errs[i] = worker.run() })
			}
			workers.Wait()
			return sample{value: float64(jobs) / time.Since(start).Seconds()}, errors.Join(errs...)
		}
	}}
}
