//go:build linux

package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// A unit is what the figures of a row are in.
type unit struct {
	name   string // empty: milliseconds, printed as ms or s
	isRate bool   // higher is better
}

var (
	micros    = unit{name: " µs"}
	perSecond = unit{name: "/s", isRate: true}
)

func (u unit) format(x float64) string {
	switch {
	case u.name != "":
		return figure(x) + u.name
	case x >= 1000:
		return figure(x/1000) + " s"
	}
	return figure(x) + " ms"
}

// A program is the result of one program in a row.
type program struct {
	name              string
	median            float64 // in the unit of the row
	runs              int
	resident, private int64 // peak memory in KiB, see sample
}

// A limit says that the figure of kvsh may be at most factor times that of a peer or baseline. For a rate, it must be at
// least that. With a factor of 0, the ratio is reported but has no limit.
type limit struct {
	factor  float64
	against string
}

// A column is the result of one binary in a row.
type column struct {
	program
	baselines []program
}

// A result is a row that was measured.
type result struct {
	title         string
	unit          unit
	limits        []limit
	maxMiB        int64
	maxPrivateMiB int64
	binaries      []column // a row that measures the source tree instead of the binaries has only one
	peers         []program
}

// ratio returns the ratio of a binary to the program that a limit names, in bold if it misses the limit.
func (r *result) ratio(c column, l limit) string {
	others := slices.Concat(c.baselines, r.peers)
	i := slices.IndexFunc(others, func(p program) bool { return p.name == l.against })
	if i < 0 {
		return "not measured"
	}
	ratio := c.median / others[i].median
	missed := ratio > l.factor
	if r.unit.isRate {
		missed = ratio < l.factor
	}
	return boldIf(missed && l.factor > 0, fmt.Sprintf("%.2f", ratio))
}

// memory returns the peak memory of a binary, in bold if it is over the limit. Runs of a few milliseconds have no figure.
func (r *result) memory(c column) string {
	if c.private == 0 || c.median < 2*float64(memoryInterval.Milliseconds()) {
		return "-"
	}
	resident := boldIf(r.maxMiB > 0 && c.resident > r.maxMiB<<10, fmt.Sprint((c.resident+1023)>>10))
	private := boldIf(r.maxPrivateMiB > 0 && c.private > r.maxPrivateMiB<<10, fmt.Sprint((c.private+1023)>>10))
	return fmt.Sprintf("%s (%s)", resident, private)
}

func boldIf(bold bool, text string) string {
	if bold {
		return "**" + text + "**"
	}
	return text
}

// each joins a figure of each binary.
func (r *result) each(f func(column) string) string {
	var parts []string
	for _, c := range r.binaries {
		parts = append(parts, f(c))
	}
	return strings.Join(parts, " → ")
}

// cells returns the line of the table for a result. width is the number of binaries.
func (r *result) cells(width int) []string {
	cells := append([]string{r.title}, make([]string, width-len(r.binaries))...)
	for _, c := range r.binaries {
		cells = append(cells, r.unit.format(c.median))
	}
	var others, ratios, limits []string
	for i, base := range r.binaries[0].baselines {
		others = append(others, base.name+": "+r.each(func(c column) string { return r.unit.format(c.baselines[i].median) }))
	}
	for _, p := range r.peers {
		others = append(others, p.name+": "+r.unit.format(p.median))
	}
	sign := "≤"
	if r.unit.isRate {
		sign = "≥"
	}
	for _, l := range r.limits {
		ratios = append(ratios, r.each(func(c column) string { return r.ratio(c, l) })+" × "+l.against)
		if l.factor > 0 {
			limits = append(limits, fmt.Sprintf("%s %g", sign, l.factor))
		} else {
			limits = append(limits, "none")
		}
	}
	if r.maxMiB > 0 {
		limits = append(limits, fmt.Sprintf("≤ %d MiB", r.maxMiB))
	}
	runs := r.each(func(c column) string { return strconv.Itoa(c.runs) })
	return append(cells, strings.Join(others, "; "), strings.Join(ratios, "; "), strings.Join(limits, "; "), r.each(r.memory), runs)
}

// writeTable writes the results as a Markdown table, with a column for each binary.
func writeTable(w io.Writer, binaries []string, results []result) {
	header := slices.Concat([]string{"job"}, binaries, []string{"compared with", "ratio", "limit", "peak MiB (without mapped files)", "runs"})
	fmt.Fprintf(w, "| %s |\n%s|\n", strings.Join(header, " | "), strings.Repeat("|---", len(header)))
	for i := range results {
		fmt.Fprintf(w, "| %s |\n", strings.Join(results[i].cells(len(binaries)), " | "))
	}
}

// A grid is a compact table with one result in each cell. All lines have the same columns.
type grid []gridLine

type gridLine struct {
	title string
	cells []result
}

// add appends a cell to the last line, or to a new one if the title differs.
func (g *grid) add(title string, cell result) {
	if len(*g) == 0 || (*g)[len(*g)-1].title != title {
		*g = append(*g, gridLine{title: title})
	}
	last := &(*g)[len(*g)-1]
	last.cells = append(last.cells, cell)
}

// write writes two Markdown tables for the binary with an index: its ratios and its times.
func (g grid) write(w io.Writer, index int, name string) {
	if len(g) == 0 {
		return
	}
	if peers := g[0].cells[0].peers; len(peers) > 0 {
		g.writeCells(w, name+" divided by "+peers[0].name, func(r *result) string { return r.ratio(r.binaries[index], r.limits[0]) })
	}
	g.writeCells(w, name+" in milliseconds", func(r *result) string { return figure(r.binaries[index].median) })
}

func (g grid) writeCells(w io.Writer, caption string, text func(*result) string) {
	writeLine := func(title string, cells []result, text func(*result) string) {
		fmt.Fprintf(w, "| %s |", title)
		for i := range cells {
			fmt.Fprintf(w, " %s |", text(&cells[i]))
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "\n%s:\n\n", caption)
	writeLine("keys", g[0].cells, func(r *result) string { return r.title })
	fmt.Fprintf(w, "%s|\n", strings.Repeat("|---", 1+len(g[0].cells)))
	for _, line := range g {
		writeLine(line.title, line.cells, text)
	}
}

// figure formats a number with three significant digits, or with all digits before the decimal point.
func figure(x float64) string {
	switch {
	case x >= 100:
		return withCommas(int(x + 0.5))
	case x >= 10:
		return fmt.Sprintf("%.1f", x)
	case x >= 1:
		return fmt.Sprintf("%.2f", x)
	}
	return fmt.Sprintf("%.3f", x)
}

func withCommas(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}
