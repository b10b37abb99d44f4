//go:build linux

package main

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"
)

// A sample is one run of one program.
type sample struct {
	value    float64 // in the unit of the row
	resident int64   // peak resident memory in KiB, including mapped files; never below that of bench itself
	private  int64   // peak anonymous memory in KiB; 0 if the run was too short to sample it
	answer   string  // empty: none
}

// A job does the work of a row once. Jobs that get the same round must return the same answer.
type job func(round int) (sample, error)

// job returns a job that runs the command.
func (c command) job() job { return func(int) (sample, error) { return c.run() } }

// A peer is another program that does the job of a row. prepare creates its data.
type peer struct {
	name    string
	prepare func() job
}

// A baseline is a job that is measured once for each binary, such as the same command on a fresh database.
type baseline struct {
	name    string
	prepare func(*binary) job
}

// A row describes one line of the table.
type row struct {
	title     string
	unit      unit // zero: milliseconds
	kvsh      func(*binary) job
	baselines []baseline
	peers     []peer
	limits    []limit
	maxMiB    int64 // limit for the peak resident memory; 0: none

	maxPrivateMiB int64 // limit for the peak anonymous memory; 0: none
	once          bool  // the job cannot be repeated

	// gridLine, if not empty, makes the row one cell of that line in the grid, in the column title.
	gridLine string

	// beside, if not nil, starts a load that runs during the measurement. The binaries are then measured one after the
	// other, each for duration, so that one's load does not disturb another.
	beside   func(*binary) (stop func() error)
	duration time.Duration
}

// maxRounds is how often a program runs at most, unless its row has a duration.
const maxRounds = 301

// The grid has many cells, so each gets only a part of the time, but enough rounds for a median.
const (
	cellsPerBudget = 6
	minCellRounds  = 5
)

// wantsMore reports whether a program of the row should run again.
func (r *row) wantsMore(c *contender, budget time.Duration) bool {
	if r.once || len(c.samples) >= maxRounds {
		return false
	}
	if r.gridLine != "" {
		return len(c.samples) < minCellRounds || c.spent < budget/cellsPerBudget
	}
	return c.spent < budget
}

// A contender is a job with its samples.
type contender struct {
	name    string
	job     job
	samples []sample
	spent   time.Duration
}

// measure measures a row and adds it to the results.
func (b *bench) measure(r row) error {
	var groups [][]*contender // for each binary, its job and then its baselines
	for _, k := range b.binaries {
		group := []*contender{{name: k.name, job: r.kvsh(k)}}
		for _, base := range r.baselines {
			group = append(group, &contender{name: base.name, job: base.prepare(k)})
		}
		groups = append(groups, group)
	}
	var peers []*contender
	if !b.noPeers {
		for _, p := range r.peers {
			peers = append(peers, &contender{name: p.name, job: p.prepare()})
		}
	}
	if b.err != nil || b.prepare {
		return b.err
	}
	syscall.Sync() // so that the data that was just created is not written back during the measurement
	answers := make(map[int]answer)
	if r.beside == nil {
		err := takeTurns(append(slices.Concat(groups...), peers...), answers, func(c *contender) bool {
			return r.wantsMore(c, b.budget)
		})
		if err != nil {
			return err
		}
	} else {
		for i, k := range b.binaries {
			stop := r.beside(k)
			if b.err == nil {
				end := time.Now().Add(r.duration)
				b.err = takeTurns(groups[i], answers, func(*contender) bool { return time.Now().Before(end) })
			}
			if err := errors.Join(b.err, stop()); err != nil {
				return err
			}
		}
	}
	res := result{title: r.title, unit: r.unit, limits: r.limits, maxMiB: r.maxMiB, maxPrivateMiB: r.maxPrivateMiB, peers: summarizeAll(peers)}
	for _, group := range groups {
		res.binaries = append(res.binaries, column{summarize(group[0]), summarizeAll(group[1:])})
	}
	if r.gridLine != "" {
		b.grid.add(r.gridLine, res)
	} else {
		b.results = append(b.results, res)
	}
	return nil
}

// An answer is what the first program to finish a round has answered.
type answer struct{ text, program string }

// takeTurns runs each contender once, and then again in turn for as long as more allows. It returns an error if an answer
// differs from an earlier one of the same round.
func takeTurns(all []*contender, answers map[int]answer, more func(*contender) bool) error {
	for round, ran := 0, true; ran; round++ {
		ran = false
		for _, c := range all {
			if round > 0 && !more(c) {
				continue
			}
			start := time.Now()
			s, err := c.job(round)
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			c.samples, c.spent, ran = append(c.samples, s), c.spent+time.Since(start), true
			first, ok := answers[round]
			if !ok {
				answers[round] = answer{s.answer, c.name}
			} else if s.answer != first.text {
				return fmt.Errorf("%s answers %.300q, but %s answers %.300q", c.name, s.answer, first.program, first.text)
			}
		}
	}
	return nil
}

// summarize returns the median value and the peak memory of a contender.
func summarize(c *contender) program {
	p := program{name: c.name, runs: len(c.samples)}
	var values []float64
	for _, s := range c.samples {
		values = append(values, s.value)
		p.resident, p.private = max(p.resident, s.resident), max(p.private, s.private)
	}
	slices.Sort(values)
	p.median = (values[(len(values)-1)/2] + values[len(values)/2]) / 2
	return p
}

func summarizeAll(all []*contender) (programs []program) {
	for _, c := range all {
		programs = append(programs, summarize(c))
	}
	return programs
}
