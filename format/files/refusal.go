package files

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/tables"
)

// A refusal is the InputError with which an import rejects its input. The reader that creates it
// suggests flags without knowing whether they work. Before the refusal leaves the package,
// explainRefusal adds what detection knows about the input, and has the suggestions tested by trial
// imports (see trials.go).
//
// The input may be a pipe, which cannot be read twice. So a recorder keeps a copy of its start, and
// the trials read that copy.

// ErrNoKey replaces the InputError about records without a key if ImportOptions.MayNumber is set.
// The caller will retry with Number, so no time is spent on testing suggestions.
var ErrNoKey = errors.New("the records have no key")

// explainRefusal completes the error of an import, or replaces it with a better explanation.
func (m *Importer) explainRefusal(err error) error {
	refusal, ok := errors.AsType[*InputError](err)
	if !ok {
		return err
	}

	isAboutContent := refusal.Err == nil
	if isAboutContent {
		switch {
		case m.detected.mayBeRedisCLI && m.Format != Kvsh:
			// Commas in the values may have made the file look like a table. Any suggestion would
			// store the commands themselves.
			refusal.Reason = "these are Redis commands for redis-cli: run them on a Redis server, and import its dump.rdb"
			refusal.Suggestions = nil
			return refusal
		case m.IsFeed && m.recording.startsWithMarkup():
			return &InputError{Name: m.Name, Reason: "this is HTML or XML, perhaps the error page of a server"}
		case m.detected.mayBeYAML:
			asYAML := Suggestion{Text: "if it is YAML", Flags: []string{"--format", "yaml"}}
			refusal.Suggestions = slices.Insert(refusal.Suggestions, 0, asYAML)
		}
	}

	if m.MayNumber && lacksOnlyKey(refusal) {
		return ErrNoKey
	}
	if len(refusal.Suggestions) > 0 {
		m.testSuggestions(refusal)
	}
	return err
}

// lacksOnlyKey reports whether the only problem in e seems to be that no key was chosen. The sign
// is that its suggestions begin with any number of key columns, followed by --number alone.
func lacksOnlyKey(e *InputError) bool {
	i := slices.IndexFunc(e.Suggestions, func(s Suggestion) bool { return !codec.IsKeyColumn(s) })
	return i >= 0 && slices.Equal(e.Suggestions[i].Flags, []string{"--number"})
}

// testSuggestions replaces the suggestions in a refusal with suggestions that pass a trial on the
// recording, followed by those that cannot be tested. It sets refusal.Others to the further
// problems that the first suggestion solves or, if none works, to the problem that blocks them.
func (m *Importer) testSuggestions(refusal *InputError) {
	// Record more of the input for the trials, unless it is live. A live input may not deliver more
	// for hours, and the user must hear of the error now.
	if !m.job.In.IsLive {
		m.recording.readOn()
	}
	sample, isWhole := m.recording.sample()
	t := trials{options: m.givenOptions, givenKey: m.Key, sample: sample, isWhole: isWhole, isLive: m.job.In.IsLive}

	solutions := t.solve(nil, refusal.Suggestions, maxSuggestions)
	headerMayBeOnlyRecord := t.obstacle == errNoRecords && m.Header == ""
	if len(solutions) == 0 && headerMayBeOnlyRecord {
		solutions = t.solve(nil, []Suggestion{tables.NoHeaderSuggestion()}, maxSuggestions)
	}

	var suggestions []Suggestion
	for _, s := range solutions {
		suggestions = append(suggestions, s.Suggestion)
	}
	// Most conversions by other programs cannot be tested, so readers suggest only conversions
	// that lose nothing, or that say what they leave out.
	for _, s := range m.withoutRowNumbers(refusal.Suggestions) {
		if !isTestable(s) {
			suggestions = append(suggestions, s)
		}
	}
	refusal.Suggestions = suggestions

	if len(solutions) > 0 {
		refusal.Others = solutions[0].problems
	} else if t.obstacle != nil {
		refusal.Others = []*InputError{t.obstacle}
		if len(suggestions) == 0 {
			refusal.Suggestions = t.obstacle.Suggestions
		}
	}
	isRedundant := func(other *InputError) bool { return codec.IsSameProblem(refusal, other) }
	refusal.Others = slices.DeleteFunc(refusal.Others, isRedundant)
}

// A recorder is a reader that keeps a copy of what it reads, until it has at least trialSize bytes.
type recorder struct {
	r      io.Reader
	chunks [][]byte
	size   int  // bytes read, including those that were not kept
	eof    bool // r has returned io.EOF
}

// recordingOf returns a complete recording of text.
func recordingOf(text []byte) *recorder {
	return &recorder{chunks: [][]byte{text}, size: len(text), eof: true}
}

// attach starts the recording with the bytes that in has buffered, and makes in read through r.
func (r *recorder) attach(in *codec.Source) {
	head := bytes.Clone(in.Window())
	*r = recorder{r: in.Reader, chunks: [][]byte{head}, size: len(head), eof: in.EOF}
	in.Reader = r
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

// readOn reads until trialSize bytes are recorded, or the input ends. The import loses those bytes,
// so call it only after the import has failed.
func (r *recorder) readOn() {
	if !r.eof && r.size < trialSize {
		// A read error only shortens the sample.
		_, _ = io.CopyN(io.Discard, r, int64(trialSize-r.size))
	}
}

// sample returns the recording, and whether that is the whole input.
func (r *recorder) sample() (text []byte, isWhole bool) {
	text = bytes.Join(r.chunks, nil)
	return text, r.eof && len(text) == r.size
}

// startsWithMarkup reports whether the input looks like HTML or XML.
func (r *recorder) startsWithMarkup() bool {
	return len(r.chunks) > 0 && codec.MarkupStart().Match(r.chunks[0])
}
