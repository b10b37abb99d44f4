package tables

import (
	"bytes"
	"errors"

	"kvsh/format/files/internal/codec"
)

// Some banks write a tab after each cell of a CSV file, even after its closing quote, so that Excel
// leaves the cell alone:
//
//	"007"<tab>,"Ann"<tab>
//
// This file calls such tabs padding. Text after a closing quote is normally a syntax error, but a
// dialect with skipsTabs ignores padding. skipsTabs is set only for a table that would otherwise be
// refused, so that every other table keeps its meaning. detectPadding sets it from a sample at the
// start of the table, and adaptDialect sets it if hasPaddedRow finds padding later.

// detectPadding sets the separator and skipsTabs if the sample has tabs after closing quotes. It
// must run before detectSeparator, which may take those tabs for separators.
func (t *Reader) detectPadding() {
	if !t.maySkipTabs() || !bytes.Contains(t.sampleText(), []byte("\"\t")) {
		return
	}

	separators := []byte(";|,")
	if t.separator != noSeparator {
		separators = []byte{t.separator}
	}

	// Among the separators that fail unless padding is skipped, find the one that then gives the
	// most regular rows.
	var best sample
	for _, separator := range separators {
		strict := t.sampleWith(dialect{separator: separator, quotes: true})
		padded := t.sampleWith(dialect{separator: separator, quotes: true, skipsTabs: true})
		if strict.fault != "" && padded.regularity() > best.regularity() {
			best = padded
		}
	}

	if best.skipsTabs && t.isRefusedWithTabs() {
		t.separator, t.skipsTabs = best.separator, true
	}
}

// hasPaddedRow reports whether the next row is invalid because of a tab after a closing quote.
func (t *Reader) hasPaddedRow() bool {
	_, _, fault := t.split(t.In.Window())
	if fault == nil || fault.reason != faultAfterQuote {
		return false
	}
	return t.maySkipTabs() && t.In.Window()[fault.offset] == '\t'
}

func (t *Reader) maySkipTabs() bool { return !t.keepsTabs && !t.skipsTabs && t.separator != '\t' }

// isRefusedWithTabs reports whether the buffered input would be refused if padding were not
// skipped. It finds out by importing that input with a second Reader, and discarding the records.
func (t *Reader) isRefusedWithTabs() bool {
	j := codec.NewJob(codec.SampleReader(bytes.NewReader(t.In.Window()), t.In.EOF), t.Opt)
	j.In.CountLines(t.In.LineNumber())
	j.Out.Yield = func(codec.Record, error) bool { return true }

	trial := NewReader(j, Origin{Kind: t.Kind, FormatGiven: t.FormatGiven, HasFormatName: t.HasFormatName, IsNamedTable: t.IsNamedTable})
	trial.separator, trial.keepsTabs = t.separator, true
	err := trial.ReadPreamble()
	if err == nil {
		err = trial.Read()
	}
	return err != nil && !errors.Is(err, codec.ErrSampleEnd)
}
