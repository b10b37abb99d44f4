//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/creack/pty"
)

// These rows measure small jobs, whose time should not depend on the size of the database or of its history.

// tenth returns a database right after an import of a tenth of the orders.
func (b *bench) tenth(k *binary) string {
	small := *b
	small.values /= 10
	path := small.fresh(k)
	b.must(small.err)
	return path
}

// againstTenth measures a job on the fresh database and on a tenth of it.
func (b *bench) againstTenth(title string, prepare func(k *binary, name, path string) job) error {
	return b.measure(row{
		title:     title,
		kvsh:      func(k *binary) job { return prepare(k, "whole", b.fresh(k)) },
		baselines: []baseline{{"a tenth of the keys", func(k *binary) job { return prepare(k, "tenth", b.tenth(k)) }}},
		limits:    []limit{{2, "a tenth of the keys"}},
	})
}

func (b *bench) sendNothing() error {
	return b.againstTenth("`send` with nothing to send", func(k *binary, name, source string) job {
		path := b.copyTo(b.temp(k.hash+name+".kv"), source)
		send := k.command(path, "send", "--", k.path, path+".replica", "receive")
		b.do(send, send) // the second one compares the digests of the two, which happens only once
		return send.job()
	})
}

func (b *bench) logOfKey() error {
	return b.againstTenth("`log --key`", func(k *binary, _, path string) job {
		return k.command(path, "log", "--key", orderKey(b.values/20)).job()
	})
}

// greeting measures the time until the shell shows its first prompt.
func (b *bench) greeting() error {
	return b.againstTenth("the shell's greeting", func(k *binary, _, path string) job {
		return func(int) (sample, error) {
			start := time.Now()
			return b.atPrompt(k, path, "dumb", func(*os.File) (sample, error) { return sample{value: millisSince(start)}, nil })
		}
	})
}

// tabAtPrompt measures the time until the first Tab of a session has completed a key. It should stay below 50 ms.
func (b *bench) tabAtPrompt() error {
	return b.againstTenth("Tab at the prompt", func(k *binary, _, path string) job {
		return func(int) (sample, error) {
			return b.atPrompt(k, path, "xterm", func(screen *os.File) (sample, error) {
				start := time.Now()
				if _, err := screen.WriteString("get \t"); err != nil {
					return sample{}, err
				}
				_, err := bufio.NewReader(screen).ReadString(':') // the end of orderPrefix
				return sample{value: millisSince(start)}, err
			})
		}
	})
}

// atPrompt starts the shell at a terminal of the given type, and calls measure as soon as the prompt appears.
func (b *bench) atPrompt(k *binary, path, term string, measure func(screen *os.File) (sample, error)) (s sample, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, k.path, path)
	cmd.Env = []string{"TERM=" + term, "HOME=" + b.scratch}
	screen, err := pty.Start(cmd)
	if err != nil {
		return sample{}, err
	}
	if _, err = bufio.NewReader(screen).ReadString('>'); err == nil {
		s, err = measure(screen)
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	return s, errors.Join(err, screen.Close())
}

// setWithHistory writes to a database with many segments in history/. It works in place, since a copy would take long and
// the sets only add to the history.
func (b *bench) setWithHistory() error {
	segments := min(b.values*3/1000, 3000)
	database := func(k *binary) string {
		return b.cached(k.hash+"-history.kv", func(path string) {
			value := strings.Repeat("v", 256<<10) // fills a segment
			script := b.file("segments.kvsh", "", segments/3, func(w io.Writer, i int) { fmt.Fprintln(w, "set", orderKey(i), value) })
			b.do(k.command(path, "set", "first", "1"))
			for range 3 {
				b.runScript(k, path, script)
			}
			b.do(k.command(path, "compact")) // so that no merge is left for the sets
		})
	}
	return b.measure(row{
		title:     fmt.Sprintf("one durable `set` with %s segments of history", withCommas(segments)),
		kvsh:      func(k *binary) job { return b.setIn(k, database(k)) },
		baselines: []baseline{{"fresh", func(k *binary) job { return b.setOn(k, "fresh.kv", b.fresh(k)) }}},
		peers:     []peer{{"sqlite3", b.sqliteSet}},
		limits:    []limit{{1.1, "fresh"}, {0, "sqlite3"}},
	})
}

// The remaining rows grow something other than the number of plain keys. Their time should grow at most in proportion.

// atTwoSizes measures a job at size n and at a tenth of it. The title has a %s for the size.
func (b *bench) atTwoSizes(title string, n int, prepare func(k *binary, n int) job) error {
	const baselineName = "a tenth of the size"
	tenth := max(n/10, 1)
	return b.measure(row{
		title:     fmt.Sprintf(title, withCommas(10*tenth)),
		kvsh:      func(k *binary) job { return prepare(k, 10*tenth) },
		baselines: []baseline{{baselineName, func(k *binary) job { return prepare(k, tenth) }}},
		limits:    []limit{{13, baselineName}},
	})
}

// grown returns a database that was built by a script of n lines.
func (b *bench) grown(k *binary, name string, n int, line func(w io.Writer, i int)) string {
	name = fmt.Sprintf("growth-%s-%d", name, n)
	return b.cached(k.hash+"-"+name+".kv", func(path string) {
		b.do(k.command(path, "set", "first", "1"))
		b.runScript(k, path, b.file(name+".kvsh", "", n, line))
	})
}

func (b *bench) growingTree() error {
	return b.atTwoSizes("`tree` in a pipe, %s keys in namespaces below an ID", b.values/20, func(k *binary, n int) job {
		path := b.grown(k, "tree", n, func(w io.Writer, i int) {
			fmt.Fprintf(w, "set %d:app%d:section%d:setting%d on\n", i%3, i/4800, i/120%40, i/3%40)
		})
		return k.command(path, "tree").job()
	})
}

func (b *bench) growingConflicts() error {
	return b.atTwoSizes("`conflicts --take --all`, %s conflicts", b.values/50, func(k *binary, n int) job {
		side := func(value string) string {
			return b.grown(k, value, n, func(w io.Writer, i int) { fmt.Fprintln(w, "set", orderKey(i), value) })
		}
		source := b.cached(fmt.Sprintf("%s-conflicts-%d.kv", k.hash, n), func(path string) {
			b.do(k.command(b.copyTo(path, side("ours")), "sync", "--once", b.copyTo(b.temp("theirs.kv"), side("theirs"))))
		})
		path := b.temp("conflicts.kv")
		take := k.command(path, "conflicts", "--take", "--all", "-y")
		return b.writing(func() { b.copyTo(path, source) }, take, k.command(path, "check"))
	})
}

func (b *bench) growingTransaction(setsPerScan int) error {
	title := fmt.Sprintf("an atomic script of %%s sets, %d between scans", setsPerScan)
	return b.atTwoSizes(title, b.values/50, func(k *binary, n int) job {
		script := b.file(fmt.Sprintf("scans-%d-%d.kvsh", setsPerScan, n), "", n, func(w io.Writer, i int) {
			key := orderKey(b.shuffled(i))
			fmt.Fprintln(w, "set", key, "1")
			if i%setsPerScan == 0 {
				fmt.Fprintln(w, "count --prefix", key)
			}
		})
		path := b.temp("atomic.kv")
		return b.creating(path, k.command(path, "--atomic").reading(script), k.command(path, "check"))
	})
}

func (b *bench) growingLog() error {
	return b.atTwoSizes("`log -F` over %s revisions", b.values/20, func(k *binary, n int) job {
		path := b.grown(k, "log", n, func(w io.Writer, i int) {
			fmt.Fprintf(w, `set host:%d '{"seen":%d,"os":%d}'`+"\n", i%100, i, i/5000)
		})
		return k.command(path, "log", "-F", "os").job()
	})
}

func (b *bench) growingList() error {
	return b.atTwoSizes("`in` with %s items, on four times as many records", b.values/100, func(k *binary, n int) job {
		path := b.grown(k, "in", 4*n, func(w io.Writer, i int) { fmt.Fprintf(w, `set row:%d '{"id":%d}'`+"\n", i, i) })
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprint(3 * i)
		}
		// In a script, because Linux limits the length of an argument.
		script := b.file(fmt.Sprintf("in-%d.kvsh", n), "count -w 'id in ("+strings.Join(items, ",")+")'\n", 0, nil)
		return k.command(path).reading(script).job()
	})
}

func (b *bench) growingVersions() error {
	document := strings.Repeat("v", 90_000)
	return b.atTwoSizes("`list` beside a key with %s versions of 90 KB", b.values/500, func(k *binary, n int) job {
		path := b.grown(k, "versions", n, func(w io.Writer, i int) { fmt.Fprintf(w, "set status %d%s\n", i, document) })
		return k.command(path, "list").job()
	})
}
