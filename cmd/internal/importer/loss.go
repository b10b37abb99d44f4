package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/files"
)

// An import can lose a part of its input: rows that repeat a key, and the columns beside key and
// value. Undo cannot bring them back, because they are never written. What happens depends on who
// is probably running the import:
//
//	the import                    the outcome
//	the first one, from a file    it is refused, because the flags are probably wrong
//	one with --batch              the rest is stored, with a warning (see findings.go)
//	any other                     the rest is stored, and Shortfall returns an error
//
// An import is the first one if no stored key starts with Options.AddPrefix. A later import belongs
// to a running job, whose flags have worked before, and a refusal would cost it a day's input. It
// gets only a warning for a further column. A pipe is never refused, because it cannot be read
// again. Batches are often a stream, in which a repeated key is an update. With --on-conflict
// replace, merge or keep, repeats fail no import.

// A loss describes a part of the input that is not stored.
type loss struct {
	cause string             // a clause that follows "because"
	ways  []files.Suggestion // how to avoid the loss, or to accept it
}

// checkLosses refuses the first import of a file if it loses data, and otherwise sets in.loss. Call
// it after the last record.
func (in *Input) checkLosses() error {
	rows := in.lostRows()
	lost := cmp.Or(rows, in.lostColumns())
	if lost == nil || in.o.Batch > 0 {
		return nil
	}

	isFirst := !in.hasStoredKey(engine.Range{Prefix: in.o.AddPrefix})
	switch {
	case !isFirst:
		in.loss = rows
	case in.o.IsFile:
		return in.refusal(in.name()+": the import would lose data, because "+lost.cause, lost.ways)
	default:
		in.loss = lost
	}
	return nil
}

// lostRows returns the loss of the rows that others replace, or nil. In a file of settings, a later
// line is meant to override an earlier one, so that is no loss.
func (in *Input) lostRows() *loss {
	o, r := &in.o, in.repeats
	hasRows := in.records.HasRows() || in.mergesFamilies
	if !r.losesData() || !hasRows || o.HasRule {
		return nil
	}

	cause := fmt.Sprintf("records %d and %d differ but have the same %s", r.replaced, r.firstDiffering, cmp.Or(o.Key, "key"))
	if r.count > 1 {
		cause += fmt.Sprintf(" (%d of %d records are repeats)", r.count, in.count)
	}

	const joinFields = "to keep every record, join several fields with --key A,B"
	accept := files.Suggestion{Text: "to keep only the last record of each key", Flags: []string{"--on-conflict", "replace"}}
	if in.records.HasCells() && !o.Delete && !o.Secret {
		accept.Flags[1] = "merge" // The stored records must keep their other fields.
		if len(o.Omit) > 0 {
			accept.Text += ", and any omitted field that is already stored"
		}
	}
	switch {
	case in.mergesFamilies:
		accept.Text = "to keep the column families apart, leave out --cf; " + accept.Text
	case o.Delete || o.IsMerged:
		// Row numbers do not identify a record from one version of a file to the next.
		accept.Text = joinFields + "; " + accept.Text
	default:
		number := files.Suggestion{Text: joinFields + "; to number the records instead", Flags: []string{"--number"}}
		return &loss{cause, []files.Suggestion{number, accept}}
	}
	return &loss{cause, []files.Suggestion{accept}}
}

// lostColumns returns the loss of the columns beside key and value, or nil. With --key, --value or
// --number, the user has said what the records consist of.
func (in *Input) lostColumns() *loss {
	if in.o.SelectsFields() || in.expectsDroppedFields() {
		return nil
	}

	dropped := in.records.DroppedFields()
	accept := files.Suggestion{Text: "to store only the values", Flags: []string{"--value", "value"}}
	if in.hasMetadata {
		// --value would also drop the expiry times and the column families.
		accept.Flags = []string{"--omit", listOfNames(dropped)}
	}
	keep := files.Suggestion{Text: "to store all fields, as JSON", Flags: []string{"--key", "key"}}
	ways := []files.Suggestion{keep, accept}
	if in.records.MayBeMap() {
		asMap := files.Suggestion{Text: "if each field is a key", Flags: []string{"--format", "jsonmap"}}
		ways = []files.Suggestion{keep, asMap, accept}
	}
	return &loss{"the input has more than keys and values (" + in.records.DescribeDroppedFields("") + ")", ways}
}

// listOfNames returns the value of --omit that stands for the given top-level fields.
func listOfNames(names []string) string {
	names = slices.Clone(names)
	for i, name := range names {
		if strings.Contains(name, ",") {
			names[i] = `"` + name + `"`
		}
	}
	return strings.Join(names, ",")
}

// expectsDroppedFields reports whether the user would miss none of the fields that the reader has
// left out, if there are any.
func (in *Input) expectsDroppedFields() bool {
	if in.records.Expects(files.Warning{Kind: files.FieldsLeftOut}) {
		return true
	}

	// The output of list -l has the size of each value, beside its revision and time.
	columns := in.records.Columns
	isListing := in.records.IsOwnExport() || (slices.Contains(columns, "rev") && slices.Contains(columns, "time"))
	return !slices.ContainsFunc(in.records.DroppedFields(), func(name string) bool {
		isDerived := isListing && name == "size"
		isOmitted := !in.o.SelectsFields() && in.omitter.names(name)
		return !isDerived && !isOmitted
	})
}

// partialResponse returns the warning with which the response of an API says clearly that it is
// partial or has failed, if that keeps --delete from deleting.
func (in *Input) partialResponse() (warning files.Warning, ok bool) {
	for _, w := range in.records.Warnings {
		if in.o.Delete && w.Kind == files.IncompleteResponse && !w.IsAmbiguous {
			return w, true
		}
	}
	return warning, false
}

// Shortfall returns an error if the import has stored its records, but has not done all that it was
// asked to do. Call it after the write. isCommitted is false in a dry run and in a transaction.
func (in *Input) Shortfall(isCommitted bool) error {
	imported := in.name() + " was imported"
	if !isCommitted {
		imported = in.name() + " would be imported"
	}

	if warning, ok := in.partialResponse(); ok {
		return exit.Refusedf("%s without deleting any key, because %s", imported, warning.Text).
			WithHint("import all pages as one input; to mirror only these records, extract their list, as with jq .data")
	}
	if in.loss == nil {
		return nil
	}

	// Unless the input has a name under which it can be read again, the hint has no commands.
	ways := &files.InputError{Suggestions: in.loss.ways}
	if in.o.IsFile {
		ways.Name = in.o.Name
	}
	return &exit.Error{Code: exit.Refused, Msg: imported + " only in part, because " + in.loss.cause, Err: ways}
}

// refusal returns an error with exit status 6. userfile.WithHint turns ways into commands.
func (in *Input) refusal(message string, ways []files.Suggestion) error {
	return &exit.Error{Code: exit.Refused, Msg: message, Err: &files.InputError{Name: in.o.Name, Suggestions: ways}}
}

// maxFieldWarnings limits how often a live input warns of further fields that were left out. Each
// of its records may have a new one.
const maxFieldWarnings = 20

// readerFindings returns the warnings of the reader, except the one that Shortfall reports.
func (in *Input) readerFindings(hasDeleted bool) (found []finding) {
	partial, _ := in.partialResponse()
	for _, w := range in.records.WarningsSoFar() {
		isExpected := in.records.Expects(w)
		topic := fmt.Sprint("kind ", w.Kind)
		if w.Kind == files.OtherWarning {
			topic = w.Text
		}
		switch {
		case w == partial:
			continue
		case w.Kind == files.FieldsLeftOut:
			isExpected = in.expectsDroppedFields()
			topic = fmt.Sprint("fields ", min(len(in.records.DroppedFields()), maxFieldWarnings))
		case w.IsAmbiguous && !hasDeleted:
			// The warning rests on fields that a complete response has too, and no harm is done.
			isExpected = true
		}
		found = append(found, finding{notice.AlertIf(!isExpected, w.Text), topic})
	}
	return found
}

// repeatNotices returns a warning and advice if records have given way to others with the same key.
func (in *Input) repeatNotices() []notice.Notice {
	o := &in.o
	if in.repeats.count == 0 || !in.mayRepeat() {
		return nil
	}

	// Within a batch the last record always wins, but engine.Keep lets an earlier batch win.
	fate := "replaced by later ones"
	if o.Batch > 0 && o.OnConflict == engine.Keep {
		fate = "left out in favor of others"
	}
	text := fmt.Sprintf("%s %s with the same %s", format.Plural(in.repeats.count, "record"), fate, cmp.Or(o.Key, "key"))
	warning := notice.AlertIf(in.repeats.losesData() && !o.ExpectsRepeats, text)

	switch {
	case o.Key == "" || in.loss != nil:
		return []notice.Notice{warning}
	case o.Delete || o.IsMerged:
		return []notice.Notice{warning, notice.Tip("--key A,B builds the key from several fields")}
	}
	return []notice.Notice{warning, notice.Tip("--number keeps every record, and --key A,B builds the key from several fields")}
}
