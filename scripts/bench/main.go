//go:build linux

// Command bench measures kvsh beside sqlite3, DuckDB, GNU grep, Redis and bbolt. It prints a Markdown table of median
// times, with each ratio and the limit that it is held to.
//
//	go run ./scripts/bench [flags] [[NAME=]KVSH ...]
//
// Each KVSH is the path of a kvsh binary, which gets a column in the table. Without one, bench builds the source tree.
// It must run at the top of the repository.
//
// The programs of a row take turns, so their ratios are less sensitive to other load than their times. They must all give
// the same answer, or the row fails. Every measured write is durable.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A bench is one run of the benchmark.
type bench struct {
	values   int           // in each database
	budget   time.Duration // how long each program of a row is repeated
	noPeers  bool
	sameData bool   // all binaries read the databases of the first one
	prepare  bool   // create the data, but measure nothing
	dir      string // data that later runs can reuse
	scratch  string // data of the current row
	bin      string // programs of this run
	binaries []*binary

	err     error // the first failure while preparing the current row
	results []result
	grid    grid
}

func main() {
	b := new(bench)
	flag.IntVar(&b.values, "values", 1_000_000, "put `N` values in each database")
	flag.DurationVar(&b.budget, "time", 1500*time.Millisecond, "repeat each program of a row for this `DURATION`; it runs at least once")
	flag.BoolVar(&b.noPeers, "no-peers", false, "measure only kvsh")
	flag.BoolVar(&b.sameData, "same-data", false, "let all binaries read the databases that the first one has made")
	flag.BoolVar(&b.prepare, "prepare", false, "only create the data in -dir")
	flag.StringVar(&b.dir, "dir", "", "keep the data in `DIR` for later runs; it must be on a disk")
	quick := flag.Bool("quick", false, "short for -values 20000 -time 100ms")
	list := flag.Bool("list", false, "list the rows")
	patterns := flag.String("rows", "main", "measure these `ROWS`: names or globs such as get*,sort, or main, extra or all")
	flag.Parse()
	if *quick {
		b.values, b.budget = 20_000, 100*time.Millisecond
	}
	if *list {
		fmt.Printf("main: %s\nextra: %s\n", names(mainRows), names(extraRows))
		return
	}
	rows, err := selectRows(*patterns)
	if err == nil {
		err = b.run(rows, flag.Args())
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "bench: %v\n", err)
		os.Exit(1)
	}
}

// A namedRow measures one line of the table, or a few that share their data.
type namedRow struct {
	name string
	run  func(*bench) error
}

func names(rows []namedRow) string {
	var all []string
	for _, r := range rows {
		all = append(all, r.name)
	}
	return strings.Join(all, " ")
}

// selectRows returns the rows that match a comma-separated list of patterns.
func selectRows(patterns string) ([]namedRow, error) {
	all := slices.Concat(mainRows, extraRows)
	groups := map[string][]namedRow{"main": mainRows, "extra": extraRows, "all": all}
	var selected []namedRow
	for pattern := range strings.SplitSeq(patterns, ",") {
		rows := groups[pattern]
		for _, r := range all {
			if ok, _ := path.Match(pattern, r.name); ok {
				rows = append(rows, r)
			}
		}
		if len(rows) == 0 {
			return nil, fmt.Errorf("no row matches %q; -list prints the names", pattern)
		}
		selected = append(selected, rows...)
	}
	return selected, nil
}

// run measures the rows and prints the table. If a row fails, the others are still measured.
func (b *bench) run(rows []namedRow, binaries []string) error {
	if b.values < 1000 || b.values > maxOrders {
		return fmt.Errorf("-values must be between 1000 and %d", maxOrders)
	}
	if b.prepare && b.dir == "" {
		return errors.New("-prepare requires -dir")
	}
	if b.dir != "" {
		if err := os.MkdirAll(b.dir, 0o700); err != nil {
			return err
		}
	}
	temp, err := os.MkdirTemp(b.dir, "kvsh-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	if b.dir == "" {
		b.dir = temp
	}
	b.scratch, b.bin = filepath.Join(temp, "row"), filepath.Join(temp, "bin")
	if err := b.installAll(binaries); err != nil {
		return err
	}
	var failures []error
	for _, r := range rows {
		start := time.Now()
		b.err = errors.Join(os.RemoveAll(b.scratch), os.Mkdir(b.scratch, 0o700))
		if err := r.run(b); err != nil {
			failures = append(failures, fmt.Errorf("row %s: %w", r.name, err))
		}
		fmt.Fprintf(os.Stderr, "bench: %s took %.1fs\n", r.name, time.Since(start).Seconds())
	}
	if len(b.results) > 0 {
		var columns []string
		for _, k := range b.binaries {
			columns = append(columns, k.name)
		}
		fmt.Printf("%s values; %s.\n\n", withCommas(b.values), b.versions())
		writeTable(os.Stdout, columns, b.results)
	}
	for i, k := range b.binaries {
		b.grid.write(os.Stdout, i, k.name)
	}
	return errors.Join(failures...)
}

// must records the first error in the preparation of a row. measure returns it.
func (b *bench) must(err error) {
	if b.err == nil {
		b.err = err
	}
}
