//go:build linux

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"hash/crc32"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
)

// An answerFunc reduces the output of a program to a short text that is equal for all programs that did the same job.
type answerFunc func(lines iter.Seq[[]byte]) string

// readAnswer applies f to the lines of a file.
func readAnswer(path string, f answerFunc) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	scanner := bufio.NewScanner(file)
	scanner.Buffer(make([]byte, 256<<10), 1<<20)
	answer := f(func(yield func([]byte) bool) {
		for scanner.Scan() && yield(scanner.Bytes()) {
		}
	})
	return answer, scanner.Err()
}

// sameLines compares lines and their order.
func sameLines(lines iter.Seq[[]byte]) string {
	var n int
	var sum uint32
	for line := range lines {
		n++
		sum = crc32.Update(sum, crc32.IEEETable, line)
	}
	return fmt.Sprintf("%d lines with checksum %08x", n, sum)
}

// sameKeys compares the first column of tab-separated lines, and their order.
func sameKeys(lines iter.Seq[[]byte]) string {
	return sameLines(func(yield func([]byte) bool) {
		for line := range lines {
			key, _, _ := bytes.Cut(line, []byte("\t"))
			if !yield(key) {
				return
			}
		}
	})
}

// sameRevisions compares the first field of JSON objects, one on each line, and their order.
func sameRevisions(lines iter.Seq[[]byte]) string {
	return sameLines(func(yield func([]byte) bool) {
		for line := range lines {
			first, _, _ := bytes.Cut(bytes.TrimPrefix(line, []byte("[")), []byte(","))
			if !yield(first) {
				return
			}
		}
	})
}

// sameLinesInAnyOrder compares lines, but not their order.
func sameLinesInAnyOrder(lines iter.Seq[[]byte]) string {
	var n, sum uint64
	for line := range lines {
		n++
		sum += uint64(crc32.ChecksumIEEE(line))
	}
	return fmt.Sprintf("%d lines with sum %x", n, sum)
}

// sameOrders compares which orders the lines mention, in any order.
func sameOrders(lines iter.Seq[[]byte]) string {
	return sameLinesInAnyOrder(func(yield func([]byte) bool) {
		for line := range lines {
			_, rest, _ := bytes.Cut(line, []byte(orderPrefix))
			if !yield(rest[:min(len(rest), orderDigits)]) {
				return
			}
		}
	})
}

// sameFigures compares the first columns of a few tab-separated rows, in any order. Numbers are rounded to cents, because
// the peers add in floating point.
func sameFigures(columns int) answerFunc {
	return func(lines iter.Seq[[]byte]) string {
		var rows []string
		for line := range lines {
			cells := strings.Split(string(line), "\t")
			cells = cells[:min(len(cells), columns)]
			for i, cell := range cells {
				if x, err := strconv.ParseFloat(cell, 64); err == nil {
					cells[i] = strconv.FormatFloat(x, 'f', 2, 64)
				}
			}
			rows = append(rows, strings.Join(cells, " "))
		}
		slices.Sort(rows)
		return fmt.Sprintf("%d rows: %s", len(rows), strings.Join(rows, "; "))
	}
}
