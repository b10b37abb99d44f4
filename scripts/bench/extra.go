//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
)

func (b *bench) start() error {
	return b.measure(row{
		title: "start and exit",
		kvsh:  func(k *binary) job { return command{args: []string{k.path, "--version"}}.job() },
		peers: []peer{{"empty Go program", func() job {
			source := b.temp("empty.go")
			b.must(os.WriteFile(source, []byte("package main\n\nfunc main() {}\n"), 0o600))
			return command{args: []string{b.build(".", source, "empty")}}.job()
		}}},
		limits: []limit{{0, "empty Go program"}},
	})
}

func (b *bench) setAfterScript() error {
	return b.measure(row{
		title:     "one durable `set` after a script of 48,000 sets",
		kvsh:      func(k *binary) job { return b.setOn(k, "scripted.kv", b.scripted(k)) },
		baselines: []baseline{{"fresh", func(k *binary) job { return b.setOn(k, "fresh.kv", b.fresh(k)) }}},
		limits:    []limit{{1.1, "fresh"}},
	})
}

// manyIncrs runs many processes at once that increment one counter. All of them must succeed.
func (b *bench) manyIncrs() error {
	const atOnce = 50
	total := atOnce * min(max(b.values/50_000, 1), 20)
	path := b.temp("incr.kv")
	increment := func(k *binary, wrapper ...string) job {
		incr := command{args: append(wrapper, k.command(path, "incr", "n").args...)}
		return func(int) (sample, error) {
			if err := remove(path); err != nil {
				return sample{}, err
			}
			var wg sync.WaitGroup
			errs := make([]error, atOnce)
			start := time.Now()
			for w := range atOnce {
				wg.Go(func() {
					for range total / atOnce {
						_, err := incr.run()
						errs[w] = errors.Join(errs[w], err)
					}
				})
			}
			wg.Wait()
			s := sample{value: millisSince(start)}
			got, err := output(k.command(path, "get", "n").args...)
			if err == nil && got != fmt.Sprint(total) {
				err = fmt.Errorf("the counter is %s, want %d", got, total)
			}
			return s, errors.Join(append(errs, err)...)
		}
	}
	return b.measure(row{
		title:     fmt.Sprintf("%s `incr` commands, %d at a time", withCommas(total), atOnce),
		kvsh:      func(k *binary) job { return increment(k) },
		baselines: []baseline{{"under flock", func(k *binary) job { return increment(k, "flock", b.temp("incr.lock")) }}},
		limits:    []limit{{1.2, "under flock"}},
	})
}

// serve measures the throughput of 50 clients that each send one request at a time, or a pipeline of 16.
func (b *bench) serve() (err error) {
	redis, stop := b.redis()
	defer func() { err = errors.Join(err, stop()) }()
	for _, k := range b.binaries {
		path := b.temp(k.hash + ".kv")
		stop := b.listen(path+".sock", k.command(path, "serve").args...)
		defer func() { err = errors.Join(err, stop()) }()
	}
	keys := b.values / 10
	for _, test := range []struct {
		command, how string
		pipeline     int
		requests     int
		minRatio     float64
	}{
		{"SET", "", 1, keys / 2, 0.6},
		{"SET", ", pipelined", 16, 2 * keys, 0.5},
		{"GET", "", 1, keys / 2, 0},
	} {
		clients := func(socket string) job {
			return func(int) (s sample, err error) {
				out, err := output("redis-benchmark", "-s", socket, "-t", test.command, "-c", "50", "-P", fmt.Sprint(test.pipeline),
					"-n", fmt.Sprint(test.requests), "-r", fmt.Sprint(keys), "-d", "100", "--csv")
				if err == nil {
					_, err = fmt.Sscanf(out[strings.LastIndexByte(out, '\n')+1:], `"`+test.command+`","%f"`, &s.value)
				}
				return s, err
			}
		}
		err := b.measure(row{
			title: "`serve`, " + test.command + " from 50 clients" + test.how, unit: perSecond,
			kvsh:   func(k *binary) job { return clients(b.temp(k.hash + ".kv.sock")) },
			peers:  []peer{{"redis-server", func() job { return clients(redis) }}},
			limits: []limit{{test.minRatio, "redis-server"}},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) suffix() error {
	return b.measure(row{title: "`list --suffix`", kvsh: b.onFresh(sameLines, "list", "--suffix", "0123")})
}

// queue looks for the next job after most jobs were finished, each in a transaction of its own.
func (b *bench) queue() error {
	total := b.values / 10
	finished := total - 100
	database := func(k *binary, name string, finished int) string {
		return b.cached(k.hash+"-"+name+".kv", func(path string) {
			jobs := b.file("jobs.csv", "key,value\n", total, func(w io.Writer, i int) { fmt.Fprintf(w, "job:%08[1]d,%0100[1]d\n", i) })
			b.do(k.command(path, "import", jobs))
			b.runScript(k, path, b.file(name+".kvsh", "", finished, func(w io.Writer, i int) { fmt.Fprintf(w, "del job:%08d\n", i) }))
			b.do(k.command(path, "set", "worker", "1")) // as a worker would, in a process of its own
		})
	}
	measure := func(title string, next func(k *binary, path string) command) error {
		return b.measure(row{
			title:     fmt.Sprintf("%s after %s finished jobs", title, withCommas(finished)),
			kvsh:      func(k *binary) job { return next(k, database(k, "drained", finished)).job() },
			baselines: []baseline{{"first job", func(k *binary) job { return next(k, database(k, "queued", 0)).job() }}},
			limits:    []limit{{2, "first job"}},
		})
	}
	script := b.file("next.kvsh", "", 1000, func(w io.Writer, _ int) { fmt.Fprintln(w, "list --limit 1 'job:*'") })
	return errors.Join(
		measure("find the next job", func(k *binary, path string) command { return k.command(path, "list", "--limit", "1", "job:*") }),
		measure("find it 1,000 times in a script", func(k *binary, path string) command { return k.command(path).reading(script) }))
}
