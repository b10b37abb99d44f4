//go:build linux

package main

import (
	"errors"
	"fmt"
)

// These rows call the Go API, so they measure the source tree instead of the binaries. They use the records of package
// drive: keys of 16 bytes and values of 100 bytes.

// embedded measures a test of package drive on kvsh and on a program in the module peers. convert turns operations and
// seconds into the figure of the row.
func (b *bench) embedded(r row, other, test string, records int, convert func(ops, seconds float64) float64) error {
	drive := func(dir, pkg, name string) job {
		program, path, n := b.build(dir, pkg, name), b.temp(name+"-"+test), fmt.Sprint(records)
		b.do(command{args: []string{program, "load", path, n, "100", "random"}})
		return func(int) (sample, error) {
			out, err := output(program, "measure", path, n, "100", test, (b.budget / 3).String())
			if err != nil {
				return sample{}, err
			}
			var ops, seconds float64
			if _, err := fmt.Sscan(out, &ops, &seconds); err != nil {
				return sample{}, fmt.Errorf("%s printed %q: %w", name, out, err)
			}
			return sample{value: convert(ops, seconds)}, nil
		}
	}
	r.kvsh = func(*binary) job { return drive(".", "./scripts/bench/engine", "engine") }
	r.peers = []peer{{r.limits[0].against, func() job { return drive("scripts/bench/peers", "./"+other, other) }}}
	binaries := b.binaries
	defer func() { b.binaries = binaries }()
	b.binaries = []*binary{{name: "the source tree"}}
	return b.measure(r)
}

func rate(ops, seconds float64) float64       { return ops / seconds }
func microsEach(ops, seconds float64) float64 { return seconds / ops * 1e6 }

func (b *bench) goWrites() error {
	r := row{title: "Go API: durable writes from 32 goroutines", unit: perSecond, limits: []limit{{0.75, "tidwall/wal"}}}
	return b.embedded(r, "wal", "set32", 1000, rate)
}

func (b *bench) goReads() error {
	gets := row{title: "Go API: reads", unit: perSecond, limits: []limit{{1, "bbolt"}}}
	scans := row{title: "Go API: prefix scan of 100 keys", unit: micros, limits: []limit{{1.7, "bbolt"}}}
	return errors.Join(b.embedded(gets, "bbolt", "get", b.values, rate), b.embedded(scans, "bbolt", "prefix", b.values, microsEach))
}
