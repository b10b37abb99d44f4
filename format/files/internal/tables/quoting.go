package tables

import (
	"bytes"
	"slices"

	"kvsh/format/files/internal/codec"
)

// The quoting style of a table says what quotes and backslashes mean. The styles are double
// (Excel's quotes), backslash (escapes such as \t), both and none; see parser.go. The style
// matters: C:\temp is a path in the style double, but contains a tab in the style backslash.
//
// Many tables read the same in every style, so the reader chooses only when it meets text that
// depends on the style. It then takes a sample from that point, which may be far into the file. It
// parses the sample in each style, and prefers a style that a field proves, or that gives rows of
// more regular width (see sample, in dialect.go). A choice that remains a guess is reported to the
// user.
//
// Below, a listing is the output of list -v, a sheet is an export for spreadsheets, and a foreign
// table comes from a program other than kvsh. A merge is an import that updates stored records.

// A quotingPhase says how far the choice of the quoting style has come. It only ever advances.
type quotingPhase uint8

const (
	// quotingUndecided means that no text has depended on the style yet. chooseQuoting ends this
	// phase.
	quotingUndecided quotingPhase = iota

	// quotingUnused means that a style was chosen, but has not changed any field yet. reviewQuoting
	// ends this phase.
	quotingUnused

	// quotingSettled means that the style needs no more attention.
	quotingSettled
)

// quotingState says how sure the reader is of the quoting style in its dialect.
type quotingState struct {
	phase            quotingPhase
	isGuess          bool // nothing proves the style, and it matters for some fields
	isEscapedListing bool // the input is a listing in which a field proves the escapes
}

// A quotingChoice is the result of detecting the quoting style.
type quotingChoice struct {
	dialect dialect
	quotingState
}

// initQuoting sets the quoting style for the start of the table.
func (t *Reader) initQuoting() error {
	if t.Opt.Quotes != "" {
		t.dialect = t.withQuoting(t.Opt.Quotes)
		t.quoting.phase = quotingSettled
		return nil
	}

	// This style applies for as long as the quoting is undecided.
	t.dialect = t.withQuoting(styleDouble)
	if t.needsQuotingChoice(t.sampleText()) {
		return t.chooseQuoting()
	}
	return nil
}

// needsQuotingChoice reports whether the style is undecided, and text contains a character whose
// meaning depends on it.
func (t *Reader) needsQuotingChoice(text []byte) bool {
	return t.quoting.phase == quotingUndecided && t.dependsOnQuoting(text)
}

// dependsOnQuoting reports whether text has a backslash or, in TSV, a quote. With other separators,
// a quote alone is taken to mean what it does in RFC 4180.
func (t *Reader) dependsOnQuoting(text []byte) bool {
	return bytes.IndexByte(text, '\\') >= 0 || (t.separator == '\t' && bytes.IndexByte(text, '"') >= 0)
}

// chooseQuoting detects the quoting style and switches to it. Call it only if the sample needs that
// choice. The new style may split the current row differently.
func (t *Reader) chooseQuoting() error {
	if err := t.In.Ensure(sampleSize); err != nil {
		return err
	}
	choice, err := t.detectQuoting()
	if err != nil {
		return err
	}

	t.dialect = choice.dialect
	t.quoting = choice.quotingState
	return nil
}

// detectQuoting applies the rules for the kind of table. It may read more input, but does not
// change the dialect of t.
func (t *Reader) detectQuoting() (quotingChoice, error) {
	isOwnListing := t.IsListing && (t.FormatGiven || !t.mayBeForeign)
	switch {
	case t.separator != '\t':
		t.finishSample()
		if t.isSignedColumn() {
			return settledChoice(exportDialect(TSV), false), nil
		}
		return t.csvQuoting(), nil
	case t.isMergedSheet():
		return t.sheetQuoting(), nil
	case isOwnListing:
		return t.listingQuoting(), nil
	default:
		t.finishSample()
		return t.tsvQuoting()
	}
}

// isSignedColumn reports whether the table is a TSV export of one column. Such a table has no tab,
// so another separator has been assumed until now.
func (t *Reader) isSignedColumn() bool {
	hasOneName := t.cols.isSingle()
	if !t.cols.areKnown() {
		hasOneName = bytes.IndexByte(codec.FirstContentLine(t.In.Window(), ""), t.separator) < 0
	}
	isDetected := !t.FormatGiven && !t.HasFormatName
	mayBeTSV := t.Opt.Separator == "" && (t.Kind == TSV || isDetected)
	if !hasOneName || !mayBeTSV {
		return false
	}
	s := t.sampleWith(exportDialect(TSV))
	return s.isSigned && s.isValid() && s.width <= 1
}

// csvQuoting chooses the style of a table whose separator is not a tab. It takes the first style
// that applies:
//
//	both       a field is specific to it, or its rows are more regular than with double, and no
//	           less than with backslash
//	backslash  its rows are more regular than with double
//	double     otherwise, as in RFC 4180
//
// If double gives a single column, no style counts as more regular, because it could find more
// columns only by splitting quoted fields.
func (t *Reader) csvQuoting() quotingChoice {
	double := t.sampleWith(t.withQuoting(styleDouble))
	backslash := t.sampleWith(t.withQuoting(styleBackslash))
	both := t.sampleWith(t.withQuoting(styleBoth))

	bothIsCertain := both.isValid() && both.isConclusive
	beatsDouble := func(s sample) bool { return !double.isSingleColumn() && s.regularity() > double.regularity() }
	bothFitsBest := beatsDouble(both) && both.regularity() >= backslash.regularity()
	switch {
	case bothIsCertain, bothFitsBest:
		return settledChoice(both.dialect, t.hasUnprovenEscapes(both))
	case beatsDouble(backslash):
		return settledChoice(backslash.dialect, t.hasUnprovenEscapes(backslash))
	}

	// A table of one column may really be TSV. The style double would leave its escapes undecoded,
	// so the choice is then a guess.
	hasOneColumn := double.width == 1 && len(t.cols.names) <= 1
	mayBeValidTSV := hasOneColumn && t.mayBeTSV() && backslash.isValid()
	isGuess := mayBeValidTSV && t.mayHaveEscapes()
	return settledChoice(double.dialect, isGuess)
}

// sheetQuoting chooses the style of a sheet that was saved with tabs. It takes Excel's style. That
// is a guess if the sheet may have backslash escapes, as the CSV tool Miller writes them.
func (t *Reader) sheetQuoting() quotingChoice {
	isGuess := t.mayHaveEscapes() && !t.looksForeign()
	return settledChoice(t.withQuoting(styleDouble), isGuess)
}

// listingQuoting chooses the backslash escapes that list -v writes.
func (t *Reader) listingQuoting() quotingChoice {
	backslash := t.sampleWith(t.withQuoting(styleBackslash))
	choice := t.tsvChoice(backslash.dialect)
	choice.isGuess = !t.FormatGiven && t.hasUnprovenEscapes(backslash)
	choice.isEscapedListing = backslash.isConclusive
	return choice
}

// tsvQuoting decides by the styles that remain plausible, because TSV has no standard:
//
//	plausible styles                      result
//	none                                  double, so that parsing the row reports the bad quoting
//	one                                   that style
//	several, and a quoted header          double
//	several, and the option --format tsv  backslash, as kvsh writes TSV
//	several, and only plain escapes       backslash
//	several, in a merge                   backslash, as a guess, unless the sample looks foreign
//	several, far into the file            backslash, as a guess
//	several                               an error that lists them
func (t *Reader) tsvQuoting() (quotingChoice, error) {
	double, backslash := t.withQuoting(styleDouble), t.withQuoting(styleBackslash)
	plausible := t.plausibleTSVDialects()
	switch {
	case len(plausible) == 0:
		return t.tsvChoice(double), nil
	case len(plausible) == 1:
		return t.tsvChoice(plausible[0]), nil
	case slices.Contains(plausible, double) && t.hasQuotedHeader():
		return t.tsvChoice(double), nil
	case slices.Contains(plausible, backslash) && (t.isTSVRequested() || t.mayBeTableExport()):
		return t.tsvChoice(backslash), nil
	case slices.Contains(plausible, backslash) && t.mayGuessEscapes():
		choice := t.tsvChoice(backslash)
		choice.isGuess = true
		return choice, nil
	}
	return quotingChoice{}, t.ambiguousQuotingError(plausible)
}

func (t *Reader) isTSVRequested() bool { return t.Kind == TSV && t.FormatGiven }

// mayBeTableExport reports whether the sample may be an export with --key or --number that needed no
// signature.
func (t *Reader) mayBeTableExport() bool {
	return t.Opt.SelectsFields() && hasOnlyPlainEscapes(t.sampleText())
}

// mayGuessEscapes reports whether ambiguous TSV is read with backslash escapes instead of being
// refused.
func (t *Reader) mayGuessEscapes() bool {
	mayBeEditedExport := t.Opt.IsMerged && !t.looksForeign()
	isFarIntoFile := t.Out.HasRecords && t.In.LineNumber() > SampleRows
	return mayBeEditedExport || isFarIntoFile
}

// settledChoice returns a choice of d that will not be reviewed.
func settledChoice(d dialect, isGuess bool) quotingChoice {
	return quotingChoice{d, quotingState{phase: quotingSettled, isGuess: isGuess}}
}

// tsvChoice returns a choice of d. If d changes no field of the sample, the sample is no evidence
// for d, so reviewQuoting will look again later. The exception is a style with escapes that
// --format tsv has asked for.
func (t *Reader) tsvChoice(d dialect) quotingChoice {
	isRequested := d.backslashes && t.isTSVRequested()
	if isRequested || t.readsDifferently(d, d.withQuoting(styleNone)) {
		return quotingChoice{d, quotingState{phase: quotingSettled}}
	}
	return quotingChoice{d, quotingState{phase: quotingUnused}}
}

// reviewQuoting finds out whether the quoting style of a TSV file is a guess, at the first row that
// the style changes. The sample that chose the style may not tell: an inch mark, for example, says
// nothing about backslashes. The window may move, so the current row must be split again.
func (t *Reader) reviewQuoting() error {
	t.quoting.phase = quotingSettled
	if err := t.In.Ensure(sampleSize); err != nil {
		return err
	}

	chosen := t.sampleWith(t.dialect)
	literal := t.sampleWith(t.withQuoting(styleNone))
	// The style is a guess if no field proves it, and literal text gives rows that are as regular.
	isProven := chosen.isConclusive || (t.backslashes && t.mayBeTableExport())
	if !isProven && literal.regularity() >= chosen.regularity() {
		t.quoting.isGuess = true
	}
	return nil
}

// usesQuoting reports whether the current row, which was split from line, has an escape or a quoted
// field.
func (r *row) usesQuoting(line []byte) bool {
	if r.backslashes && bytes.IndexByte(line, '\\') >= 0 {
		return true
	}
	isQuoted := func(start int) bool { return start < len(line) && line[start] == '"' }
	return r.quotes && slices.ContainsFunc(r.starts, isQuoted)
}

// plausibleTSVDialects returns a dialect for each style that gives the most regular rows, unless an
// earlier style gives the same fields. If one style is proven, it returns only that style.
func (t *Reader) plausibleTSVDialects() (plausible []dialect) {
	bestRegularity := 0.0
	for _, style := range []string{styleBackslash, styleDouble, styleNone} {
		s := t.sampleWith(t.withQuoting(style))
		if !s.isValid() || s.regularity() < bestRegularity {
			continue
		}

		// A listing can hold any text, so its quotes prove nothing. Neither do the backslashes
		// below a header in quotes, because the style backslash would leave the quotes in the names.
		isProven := s.isConclusive && !t.IsListing
		if s.backslashes {
			isProven = s.isConclusive && !(t.Opt.SelectsFields() && t.hasQuotedHeader())
		}
		if isProven {
			return []dialect{s.dialect}
		}

		if s.regularity() > bestRegularity {
			bestRegularity = s.regularity()
			plausible = nil
		}
		givesSameFields := func(earlier dialect) bool { return !t.readsDifferently(earlier, s.dialect) }
		if !slices.ContainsFunc(plausible, givesSameFields) {
			plausible = append(plausible, s.dialect)
		}
	}
	return plausible
}

// ambiguousQuotingError points at the first field on which the plausible dialects disagree, and
// suggests each of them.
func (t *Reader) ambiguousQuotingError(plausible []dialect) error {
	at := len(t.In.Window())
	for _, d := range plausible[1:] {
		at = min(at, t.firstDifference(plausible[0], d))
	}
	e := t.In.ErrorAt(at, "this field is ambiguous")

	// R's write.table writes this style.
	both := t.sampleWith(t.withQuoting(styleBoth))
	if t.hasQuotedHeader() && both.isValid() {
		codec.Suggest(e, both.suggestion())
	}
	for _, d := range plausible {
		codec.Suggest(e, d.suggestion())
	}
	return e
}

// mayBeTSV reports whether a table of one column, which has no separator to go by, may be TSV. If
// no file name or option says so, the table must have a backslash that counts as proof of escapes.
// Otherwise a list of names such as CORP\tom is more likely.
func (t *Reader) mayBeTSV() bool {
	if t.Opt.Separator != "" {
		return false
	}
	isDetected := !t.FormatGiven && !t.HasFormatName
	return t.Kind == TSV || (isDetected && t.hasCertainEscape())
}

// hasCertainEscape reports whether a line of the sample matches certainEscape.
func (t *Reader) hasCertainEscape() bool {
	return slices.ContainsFunc(bytes.Split(t.sampleText(), codec.LineFeed), certainEscape().Match)
}

// mayHaveEscapes reports whether decoding backslashes would change the sample.
func (t *Reader) mayHaveEscapes() bool {
	return t.readsDifferently(t.withQuoting(styleNone), t.withQuoting(styleBackslash))
}

// hasUnprovenEscapes reports whether decoding backslashes has changed a field of s, although no
// field proves that they are escapes.
func (t *Reader) hasUnprovenEscapes(s sample) bool {
	literal := s.dialect
	literal.backslashes = false
	return !s.isConclusive && t.readsDifferently(s.dialect, literal)
}

// looksForeign reports whether a TSV sample has a quoted field or an unescaped Windows path, which
// suggest that kvsh did not export it.
func (t *Reader) looksForeign() bool {
	double := t.sampleWith(t.withQuoting(styleDouble))
	hasQuotedField := double.isValid() && t.readsDifferently(double.dialect, t.withQuoting(styleNone))
	return hasQuotedField || codec.DrivePath().Match(t.sampleText())
}

// hasQuotedHeader reports whether the window starts with a header in quotes, which suggests that
// quotes enclose fields in the other rows too.
func (t *Reader) hasQuotedHeader() bool {
	isPastHeader := t.cols.areKnown()
	if isPastHeader {
		return false
	}

	needsHeader := t.Opt.SelectsFields() && t.headerMode != headerAbsent
	mayLackHeader := t.IsListing || (t.FormatGiven && !needsHeader)
	if mayLackHeader {
		// Any other quote may be part of the first key.
		return bytes.HasPrefix(t.In.Window(), []byte("\"key\"\t"))
	}
	return bytes.HasPrefix(t.In.Window(), quoteMark)
}
