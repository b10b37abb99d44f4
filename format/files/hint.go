package files

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
)

// The readers propose ways to import a file that they refuse, without knowing whether these work. Before an error
// leaves the package, each way is tried on the start of the input. A way that runs into another problem is combined
// with the ways proposed for that problem, and a way that still loses a row or a field, or stores nothing, is dropped.

const (
	// trialSize is how many bytes at the start of the input are kept for trials.
	trialSize = 8 << 20

	// keyTrialBudget is how many bytes may be read in all trials before the search for a unique column is given up.
	keyTrialBudget = 16 * trialSize

	// maxSuggestions is the most ways that an error lists.
	maxSuggestions = 4
)

// A Suggestion is a way to import a file that was refused: with more flags of the import command, through a command that
// converts it, or by importing another file.
type Suggestion struct {
	Text    string   // when this way is right, or what it does
	Flags   []string // --key and --number each replace both of these flags
	Convert string   // a command for sh, with %s for the name of the file
	File    string   // to import instead; empty: the same file

	isColumn bool // it names a column as the key; only the first such way that works is listed
}

// A recorder is a reader that keeps a copy of the first trialSize bytes.
type recorder struct {
	r      io.Reader
	chunks [][]byte
	size   int  // bytes read, including those that were not kept
	eof    bool // r has ended
}

func (r *recorder) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	if r.size < trialSize {
		r.chunks = append(r.chunks, bytes.Clone(p[:n]))
	}
	r.size += n
	r.eof = err == io.EOF
	return n, err
}

// errSampleEnd ends a trial on a sample that is only the start of the input.
var errSampleEnd = errors.New("end of the sample")

// A trials tries options on the start of an input.
type trials struct {
	sample  []byte
	isWhole bool // the sample is all of the input
	read    int  // bytes read by all trials

	obstacle *InputError // the first problem that a trial met and that no way solves
}

// withTestedSuggestions replaces the ways of an InputError by ways that keep every row and field, and adds the other problems
// that these ways solve to the error, or else the problem that stops them. Conversions by other programs cannot be tried, so
// the readers propose only conversions that leave nothing out.
func (m *Importer) withTestedSuggestions(err error) error {
	e, ok := errors.AsType[*InputError](err)
	if !ok || m.input == nil || len(e.Suggestions) == 0 {
		return err
	}
	if !m.input.eof && m.input.size < trialSize {
		_, _ = io.CopyN(io.Discard, m.input, int64(trialSize-m.input.size)) // after an error the sample is shorter
	}
	t := trials{sample: bytes.Join(m.input.chunks, nil)}
	t.isWhole = m.input.eof && len(t.sample) == m.input.size

	solutions := t.solve(m.asked, nil, e.Suggestions, maxSuggestions)
	conversions := slices.DeleteFunc(e.Suggestions, func(w Suggestion) bool { return w.Convert == "" })
	e.Suggestions = nil
	for _, s := range solutions {
		e.Suggestions = append(e.Suggestions, s.Suggestion)
	}
	e.Suggestions = append(e.Suggestions, conversions...)
	if len(solutions) > 0 {
		e.Others = solutions[0].problems
	} else if t.obstacle != nil {
		e.Others = []*InputError{t.obstacle}
	}
	problem, _, _ := strings.Cut(e.Reason, ";") // without its details
	e.Others = slices.DeleteFunc(e.Others, func(p *InputError) bool { return strings.HasPrefix(p.Reason, problem) })
	return err
}

// A solution is a way that has passed its trial, and the further problems that it solves.
type solution struct {
	Suggestion
	problems []*InputError
}

// solve returns up to limit solutions that each begin with one of the ways. chosen are the flags of the ways that led
// here, which a further way must not contradict.
func (t *trials) solve(asked ImportOptions, chosen []string, ways []Suggestion, limit int) []solution {
	var solutions []solution
	hasColumn := false
	for _, way := range t.ordered(ways) {
		if len(solutions) >= limit {
			break
		}
		if way.Convert != "" || way.isColumn && (hasColumn || t.read > keyTrialBudget) {
			continue
		}
		flags, ok := addFlags(chosen, way.Flags)
		if !ok {
			continue
		}
		problem := t.run(asked.with(flags))
		if problem == nil {
			solutions = append(solutions, solution{Suggestion: Suggestion{Text: way.Text, Flags: flags}})
			hasColumn = hasColumn || way.isColumn
			continue
		}
		if t.obstacle == nil && len(problem.Suggestions) == 0 {
			t.obstacle = problem
		}
		// Only the most likely way is shown with more than one continuation.
		continuations := 1
		if len(solutions) == 0 {
			continuations = min(limit, 2)
		}
		for _, s := range t.solve(asked, flags, problem.Suggestions, continuations) {
			s.Text = way.Text + ", and " + s.Text
			s.problems = append([]*InputError{problem}, s.problems...)
			solutions = append(solutions, s)
			hasColumn = hasColumn || way.isColumn
		}
	}
	return solutions
}

// ordered moves --number in front of the columns if the sample is only a part of the input: a column that is unique so
// far may repeat later. A column with a name like id stays in front.
func (t *trials) ordered(ways []Suggestion) []Suggestion {
	number := slices.IndexFunc(ways, func(w Suggestion) bool { return slices.Contains(w.Flags, "--number") })
	column := slices.IndexFunc(ways, func(w Suggestion) bool { return w.isColumn && !slices.ContainsFunc(w.Flags, isLikelyKey) })
	if t.isWhole || column < 0 || number < column {
		return ways
	}
	return slices.Concat(ways[:column], ways[number:number+1], ways[column:number], ways[number+1:])
}

// run imports the sample with the given options. It returns the problem that stops the import or would lose a
// row or a field, or nil. Fields that the user has left out with --value do not count, nor do those around a list of records.
func (t *trials) run(o ImportOptions) (problem *InputError) {
	sample := bytes.NewReader(t.sample)
	defer func() { t.read += len(t.sample) - sample.Len() }()
	var r io.Reader = sample
	if !t.isWhole {
		r = io.MultiReader(sample, failingReader{errSampleEnd})
	}
	m := newImporter(r, o)
	var keys KeySet
	loss := "the key of an earlier record"
	m.yield = func(r Record, _ error) bool {
		if len(m.others) > 0 && !m.namesFields() {
			loss = "fields besides the key and the value"
			return false
		}
		// In a file of settings, no option would keep a name that is set twice.
		mayRepeat := m.IsHistory() || m.otherKeys == nil && !m.isAsked
		return mayRepeat || m.Number || keys.Add(r.Family, r.Key)
	}
	err := m.open()
	if err == nil {
		err = m.read()
	}
	if err == nil && !m.began {
		return &InputError{Reason: "the file has no records"}
	}
	if err == errStopped {
		problem = m.failLine(loss)
		if m.otherKeys != nil {
			problem.or(m.otherKeys()...)
		}
		return problem
	}
	if err != nil && !errors.Is(err, errSampleEnd) {
		errors.As(err, &problem)
	}
	return problem
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// eachFlag yields the name and value of each flag of a way. The value is empty for a flag that takes none.
func eachFlag(flags []string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for i := 0; i < len(flags); i++ {
			name, value := flags[i], ""
			if name != "--number" && name != "--ragged" {
				i++
				value = flags[i]
			}
			if !yield(name, value) {
				return
			}
		}
	}
}

// addFlags returns the flags of two ways together. It returns false if the second contradicts the first or adds nothing.
func addFlags(first, second []string) ([]string, bool) {
	have := maps.Collect(eachFlag(first))
	_, hasKey := have["--key"]
	_, hasNumber := have["--number"]
	all := slices.Clone(first)
	for name, value := range eachFlag(second) {
		old, isSet := have[name]
		switch {
		case name == "--key" && hasNumber, name == "--number" && hasKey, isSet && old != value:
			return nil, false
		case isSet:
		case value == "":
			all = append(all, name)
		default:
			all = append(all, name, value)
		}
	}
	return all, len(all) > len(first)
}

// with returns the options with the flags of a way applied.
func (o ImportOptions) with(flags []string) ImportOptions {
	for name, value := range eachFlag(flags) {
		switch name {
		case "--key":
			o.Key, o.Number = value, false
		case "--number":
			o.Key, o.Number = "", true
		case "--value":
			o.Value = value
		case "--header":
			o.Header = value
		case "--separator":
			o.Separator = value
		case "--quotes":
			o.Quotes = value
		case "--encoding":
			o.Encoding = value
		case "--ragged":
			o.Ragged = true
		case "--format":
			o.Format, _ = ParseFormat(value)
		}
	}
	return o
}
